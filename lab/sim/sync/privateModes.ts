import type { Ledger } from './ledger.js';
import type { SimFolder } from './simFolder.js';

/** The name of a file that is private from the start. Its moves and conflict copies keep this part of the name. */
export function privateName(client: number, count: number): string {
  return `key-${client}-${count}`;
}

export function privateNameIn(path: string): string | undefined {
  return /key-\d+-\d+/.exec(path)?.[0];
}

/** Knows all permissions that users have given to private files. Other files have had the default at their creation. */
export class PrivateModes {
  private readonly given = new Map<string, number>();

  constructor(private readonly ledger: Ledger) {}

  gave(path: string, mode: number): void {
    const name = privateNameIn(path);
    if (name !== undefined) this.given.set(name, (this.given.get(name) ?? 0) | mode);
  }

  check(client: number, folder: SimFolder): void {
    if (this.given.size === 0) return;
    for (const path of folder.userNames) {
      const mode = folder.modeOf(path);
      if ((mode & ~(this.given.get(privateNameIn(path) ?? '') ?? mode)) !== 0)
        this.ledger.fail(
          'no file gains permissions that nobody gave it',
          `${path} of folder ${client} has mode ${mode.toString(8)}`,
        );
    }
  }
}
