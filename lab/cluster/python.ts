import { join } from 'node:path';
import { root } from './program.js';

/** Lets `python3` import the package of this tree, and keep its bytecode outside the sources. */
export const PYTHON_ENV = {
  PYTHONPATH: join(root, 'python'),
  PYTHONDONTWRITEBYTECODE: '',
  PYTHONPYCACHEPREFIX: join(root, 'node_modules', '.cache', 'python'),
} as const;
