import fs from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';

type Calls = typeof fs;

const originals: Partial<Calls> = {};

/** Replaces a function of `node:fs/promises` in all modules, until `restoreFsCalls`. */
export function replaceFsCall<Name extends keyof Calls>(
  name: Name,
  wrap: (original: Calls[Name]) => Calls[Name],
): void {
  originals[name] ??= fs[name];
  fs[name] = wrap(fs[name]);
  syncBuiltinESMExports();
}

export function restoreFsCalls(): void {
  Object.assign(fs, originals);
  syncBuiltinESMExports();
}

/** Calls back before each sync of a file or directory that is opened from now on. The callback may throw. */
export function beforeEachSync(callback: (path: string) => void): void {
  replaceFsCall('open', (open) => async (path, ...rest) => {
    const handle = await open(path, ...rest);
    const sync = handle.sync.bind(handle);
    handle.sync = async () => {
      callback(String(path));
      await sync();
    };
    return handle;
  });
}
