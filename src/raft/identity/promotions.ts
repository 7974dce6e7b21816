import { readBootstrapEntry } from './bootstrap.js';
import type { RaftLog } from '../log.js';
import type { Promotion, Identity, NodeId } from '../types.js';

/** Encodes the command of the `admit` entry that promotes the learner with this directory to voter. */
export function writePromotion(server: NodeId, directory: string): string {
  return `${server} ${directory}`;
}

export function readPromotion(command: string): [server: NodeId, directory: string] {
  const [server, directory = ''] = command.split(' ');
  return [Number(server), directory];
}

/**
 * Tracks learner promotions, which determine the one data directory of each server that may vote. A server can run
 * twice: it is started elsewhere on an empty directory while its old process is still alive and reachable by some
 * peers. If both processes counted, two majorities might not overlap. For example, servers 0 and 1 have promoted the
 * new directory of server 2, and 0 commits entry 7 with that directory alone. Server 1 then reaches the old process,
 * and the two elect 1, which lacks entry 7.
 *
 * So the latest entry in the local log that names a directory decides, whether or not it is committed, as with any
 * membership change (dissertation, section 4.1). If no entry names one, any directory that claims to be a voter counts.
 */
export class Promotions {
  private latest: NonNullable<Identity['admitted']> = {};
  private founders: Identity['founders'] = {};
  private version = -1;
  private stored: Identity['admitted'];

  constructor(private readonly log: RaftLog) {}

  /** The latest promotion of a server; undefined if its directory was never replaced. */
  of(server: NodeId): Promotion | undefined {
    if (this.version !== this.log.identityEntriesVersion) this.read();
    return this.latest[server];
  }

  /** Whether votes and acknowledgements from this directory count. */
  names(server: NodeId, directory: string): boolean {
    const named = this.of(server)?.directory ?? this.founders[server];
    return named === undefined || named === directory;
  }

  /** Adopts the committed promotions, whose entries may have been compacted away. */
  remember(stored: Identity['admitted']): void {
    if (this.stored === stored) return;
    this.stored = stored;
    this.read();
  }

  private read(): void {
    this.version = this.log.identityEntriesVersion;
    this.latest = this.stored ?? {};
    this.founders = {};
    for (const entry of this.log.identityEntries)
      if (entry.kind === 'cluster') this.founders = readBootstrapEntry(entry.command).founders;
      else this.latest = withPromotion(this.latest, entry);
  }
}

/** Returns `admitted` plus the promotion in the given entry. */
export function withPromotion(
  admitted: Identity['admitted'],
  { command, index }: { readonly command: string; readonly index: number },
): NonNullable<Identity['admitted']> {
  const [server, directory] = readPromotion(command);
  return newestOf(admitted, { [server]: { directory, index } });
}

/** Merges promotions, keeping the latest for each server. Returns `admitted` itself if nothing is newer. */
export function newestOf(
  admitted: Identity['admitted'] = {},
  others: NonNullable<Identity['admitted']>,
): NonNullable<Identity['admitted']> {
  const newer = Object.entries(others).filter(
    ([server, { index }]) => index > (admitted[Number(server)]?.index ?? 0),
  );
  return newer.length === 0 ? admitted : { ...admitted, ...Object.fromEntries(newer) };
}
