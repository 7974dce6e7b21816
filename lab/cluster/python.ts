import { join } from 'node:path';
import { root } from './program.js';

/** Lets `python3` import the package of this tree, without leaving files in the tree. */
export const PYTHON_ENV = { PYTHONPATH: join(root, 'python'), PYTHONDONTWRITEBYTECODE: '1' } as const;
