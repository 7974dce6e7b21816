import type { NamedChange } from '../../src/protocol/records.js';

const NODE_BYTES = 160;

type Sized = NamedChange & { readonly bytes: number };

/** The archive of the reference implementation: an array of changes, and a map of the prefixes at which names branch. */
export class ReferenceArchive<Change extends Sized> {
  changes: readonly Change[] = [];
  /** The newest lost revision of the names beside each prefix, and of those at or after it that have no longer prefix. */
  private readonly prefixes = new Map([['', { beside: 0, lost: 0 }]]);

  constructor(public start: number) {}

  get bytes(): number {
    return this.bytesUnder('');
  }

  add(change: Change): void {
    const name = pathOf(change.name);
    const neighbor = this.neighborOf(name);
    if (neighbor !== undefined) {
      let shared = name;
      while (!neighbor.startsWith(shared)) shared = shared.slice(0, -1);
      const { beside } = this.gapsAt(neighbor);
      this.prefixes.set(shared, { beside, lost: beside });
    }
    const { lost } = this.gapsAt(this.longestPrefixOf(name));
    if (!this.prefixes.has(name)) this.prefixes.set(name, { beside: lost, lost });
    this.changes = [...this.changes, change];
  }

  evictTo(budget: number): void {
    while (this.bytes > budget) {
      const change = this.victimUnder('');
      if (change === undefined) return;
      this.remove(change, change.revision);
    }
  }

  discardBefore(revision: number): void {
    this.start = Math.max(this.start, revision);
    for (const change of this.changes) if (change.revision < revision) this.remove(change, 0);
  }

  /** The oldest revision after which this name has lost no change. */
  oldestFor(given: string): number {
    const name = pathOf(given);
    const neighbor = this.neighborOf(name);
    const { beside, lost } = this.gapsAt(neighbor ?? this.longestPrefixOf(name));
    return Math.max(this.start, neighbor === undefined ? lost : beside);
  }

  oldestUnder(prefix: string): number {
    const inside = [...this.prefixes].filter(([each]) => each.startsWith(pathOf(prefix)));
    return Math.max(this.oldestFor(prefix), ...inside.map(([, { lost }]) => lost));
  }

  private victimUnder(prefix: string): Change | undefined {
    const children = this.childrenOf(prefix).map((child) => ({ child, bytes: this.bytesUnder(child) }));
    const ownBytes = children.reduce((rest, { bytes }) => rest - bytes, this.bytesUnder(prefix));
    const [largest] = children.sort((a, b) => b.bytes - a.bytes);
    const own = this.changes.find(({ name }) => pathOf(name) === prefix);
    return largest === undefined || (own && ownBytes >= largest.bytes)
      ? own
      : this.victimUnder(largest.child);
  }

  private remove(change: Change, lost: number): void {
    this.changes = this.changes.filter((each) => each !== change);
    for (let prefix = pathOf(change.name); ; prefix = this.longestPrefixOf(prefix)) {
      const gaps = this.gapsAt(prefix);
      lost = gaps.lost = Math.max(gaps.lost, lost);
      if (prefix === '' || this.changes.some(({ name }) => pathOf(name).startsWith(prefix))) return;
      this.prefixes.delete(prefix);
    }
  }

  private bytesUnder(prefix: string): number {
    const nodes = [...this.prefixes.keys()].filter((each) => each !== '' && each.startsWith(prefix));
    const changes = this.changes.filter(({ name }) => pathOf(name).startsWith(prefix));
    return [...nodes.map((each) => NODE_BYTES + each.length), ...changes.map(({ bytes }) => bytes)].reduce(
      (sum, bytes) => sum + bytes,
      0,
    );
  }

  private gapsAt(prefix: string): { beside: number; lost: number } {
    return this.prefixes.get(prefix) ?? { beside: 0, lost: 0 };
  }

  private longestPrefixOf(name: string): string {
    let prefix = name;
    while (!this.prefixes.has(prefix)) prefix = prefix.slice(0, -1);
    return prefix;
  }

  private childrenOf(prefix: string): string[] {
    return [...this.prefixes.keys()]
      .filter((each) => each !== '' && this.longestPrefixOf(each.slice(0, -1)) === prefix)
      .sort();
  }

  /** The prefix from which the name branches off, if it has a character beyond their parent in common with it. */
  private neighborOf(name: string): string | undefined {
    const parent = this.longestPrefixOf(name);
    return this.childrenOf(parent).find((child) => child[parent.length] === name[parent.length]);
  }
}

/** Spells each code unit beyond ASCII as three digits of base 64. */
function pathOf(name: string): string {
  const codes = Array.from({ length: name.length }, (_, at) => name.charCodeAt(at));
  const digitsOf = (code: number): number[] =>
    [4_096, 64, 1].map((unit) => 128 + (Math.floor(code / unit) % 64));
  return String.fromCharCode(...codes.flatMap((code) => (code < 128 ? code : digitsOf(code))));
}
