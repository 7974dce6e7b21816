import type { Ledger } from './ledger.js';

/** The permissions that users have chosen for a file or folder. */
interface Choice {
  readonly by: Set<number>;
  mode: number;
}

/**
 * Knows which permissions users have set, and when each text was written, and checks the folders against that at the
 * end.
 */
export class AttributeLedger {
  /** By the composed form of the path, as are the beginnings. */
  private readonly choices = new Map<string, Choice>();
  /** How often users have created something with this name; infinite if the identity of the current one is unknown. */
  private readonly beginnings = new Map<string, number>();
  /** The times at which a text was written. */
  private readonly times = new Map<string, Set<number>>();
  /** Texts that have come back to a name that they had. */
  private readonly returned = new Set<string>();
  /** Records may be lost in a power failure, so that a client mistakes what it has set for a choice of its user. */
  isExcused = false;

  constructor(private readonly ledger: Ledger) {}

  wrote(text: string, atMs: number): void {
    this.times.set(text, (this.times.get(text) ?? new Set()).add(atMs));
  }

  /** A folder that has the text from before takes it for the same, and the earlier of the two times wins. */
  cameBack(text: string): void {
    this.returned.add(text);
  }

  /**
   * @param isVisible false if no client can distinguish the choice from the previous permissions, so that it is ignored
   */
  chose(client: number, path: string, mode: number, isVisible: boolean): void {
    const earlier = this.choices.get(path.normalize());
    if (!isVisible) {
      if (earlier?.by.has(client) === true && earlier.mode !== mode) this.missed(path);
      return;
    }
    const choice = earlier ?? { by: new Set(), mode };
    choice.by.add(client);
    choice.mode = mode;
    this.choices.set(path.normalize(), choice);
  }

  /** Permissions are removed with their file or folder, and a client may then create another one with this name. */
  cameOrWent(before: ReadonlySet<string>, after: ReadonlySet<string>): void {
    for (const path of after)
      if (!before.has(path))
        this.beginnings.set(path.normalize(), (this.beginnings.get(path.normalize()) ?? 0) + 1);
    for (const path of before) if (!after.has(path)) this.beginnings.set(path.normalize(), Infinity);
  }

  /** A choice was made that no client can see, or it was for a file that is not there any more. */
  missed(path: string): void {
    this.beginnings.set(path.normalize(), Infinity);
  }

  /** At the end: what one user alone has chosen holds, and a file has the time at which its text was written. */
  check(client: number, modeOf: (path: string) => number | undefined): void {
    if (this.isExcused) return;
    for (const [path, { by, mode }] of this.choices) {
      const here = modeOf(path);
      // Several users may have made different things of this name.
      const isOneThing = (this.beginnings.get(path.normalize()) ?? 0) <= 1;
      if (by.size > 1 || !isOneThing || here === undefined || here === mode) continue;
      this.ledger.fail(
        'permissions that one user alone has set are kept',
        `${path} of folder ${client} has mode ${here.toString(8)}, not ${mode.toString(8)}`,
      );
    }
  }

  checkTime(
    client: number,
    name: string,
    text: string,
    file: { readonly ms: number; readonly tickMs: number },
  ): void {
    const { ms, tickMs } = file;
    const times = [...(this.times.get(text) ?? [])].map((time) => Math.floor(time / tickMs));
    if (!this.isExcused && !this.returned.has(text) && !times.includes(Math.floor(ms / tickMs)))
      this.ledger.fail(
        'a file has the time at which it was written',
        `${name} of folder ${client} has the modification time ${ms}, but was written at ${times.map((time) => time * tickMs).join(' ')}`,
      );
  }
}
