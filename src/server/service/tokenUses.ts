import { readFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { TOKEN_USES } from '../storage/fileNames.js';
import { PRIVATE_FILE } from '../storage/fileSystem.js';

/** Only a token's first use in each such period causes a write, so a busy token rarely changes the file. */
const PERIOD_MS = 10 * 60 * 1000;
/** The uses of this time share one write, and a killed server forgets them. */
const STORE_AFTER_MS = 5_000;

/** When each credential was last used at this server, by its own clock. The record is not replicated. */
export class TokenUses {
  private readonly times = new Map<string, number>();
  private readonly path: string | undefined;
  private timer: NodeJS.Timeout | undefined;
  private storing = Promise.resolve();

  /** @param directory the data directory, if the server has one */
  constructor(directory: string | undefined) {
    this.path = directory === undefined ? undefined : join(directory, TOKEN_USES);
    try {
      for (const [credential, atMs] of JSON.parse(readFileSync(this.path ?? '', 'utf8')) as unknown[][])
        if (typeof credential === 'string' && typeof atMs === 'number') this.times.set(credential, atMs);
    } catch {
      // No token has been used yet. A damaged file is replaced after the next use.
    }
  }

  /** In milliseconds since 1970, by `Principal.credential`. */
  get all(): ReadonlyMap<string, number> {
    return this.times;
  }

  note(credential: string, nowMs = Date.now()): void {
    const previousMs = this.times.get(credential) ?? 0;
    this.times.set(credential, nowMs);
    if (Math.floor(nowMs / PERIOD_MS) === Math.floor(previousMs / PERIOD_MS)) return;
    if (this.path !== undefined) this.timer ??= setTimeout(() => void this.flush(), STORE_AFTER_MS).unref();
  }

  /** Stores the uses that are not stored yet. Never rejects. */
  flush(): Promise<void> {
    const { path, timer } = this;
    if (path === undefined || timer === undefined) return this.storing;
    clearTimeout(timer);
    this.timer = undefined;
    this.storing = this.storing
      .then(() =>
        writeFile(`${path}.new`, JSON.stringify([...this.times]), { mode: PRIVATE_FILE, flush: true }),
      )
      .then(() => rename(`${path}.new`, path))
      // The health check reports a full disk itself, and the next use tries again.
      .catch(() => undefined);
    return this.storing;
  }
}
