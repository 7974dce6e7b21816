import { createRequire } from 'node:module';

const { version } = createRequire(import.meta.url)('surfstore/package.json') as { version: string };

/** The version of this program. */
export const programVersion = version;
