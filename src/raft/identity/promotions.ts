import { readBootstrapEntry } from './bootstrap.js';
import type { RaftLog } from '../log.js';
import type { Promotion, Identity, NodeId } from '../types.js';

/** The command of the entry that takes a server back with this directory. */
export function writePromotion(server: NodeId, directory: string): string {
  return `${server} ${directory}`;
}

export function readPromotion(command: string): [server: NodeId, directory: string] {
  const [server, directory = ''] = command.split(' ');
  return [Number(server), directory];
}

/**
 * Which directory of each server counts. A server may run twice: started elsewhere, on an empty directory, while its old
 * process lives on and is still reached by some. If both counted, two majorities need not share a server:
 *
 * servers 0 and 1 have admitted the new directory of 2; 0 commits entry 7 with it alone; 1 reaches the old process, and
 * the two elect 1, which lacks entry 7.
 *
 * So the newest entry of one's own log that names a directory decides, committed or not, as with every change of
 * membership (dissertation, section 4.1). Where no entry names one, any directory counts that calls itself a voter.
 */
export class Promotions {
  private admissions: NonNullable<Identity['admitted']> = {};
  private founders: Identity['founders'] = {};
  private version = -1;
  private stored: Identity['admitted'];

  constructor(private readonly log: RaftLog) {}

  /** The newest admission of a server; undefined when its directory was never replaced. */
  of(server: NodeId): Promotion | undefined {
    if (this.version !== this.log.identityEntriesVersion) this.read();
    return this.admissions[server];
  }

  /** Whether votes and acknowledgements from this directory count. */
  names(server: NodeId, directory: string): boolean {
    const named = this.of(server)?.directory ?? this.founders[server];
    return named === undefined || named === directory;
  }

  /** Adopts the committed admissions, whose entries may have been compacted away. */
  remember(stored: Identity['admitted']): void {
    if (this.stored === stored) return;
    this.stored = stored;
    this.read();
  }

  private read(): void {
    this.version = this.log.identityEntriesVersion;
    this.admissions = this.stored ?? {};
    this.founders = {};
    for (const entry of this.log.identityEntries)
      if (entry.kind === 'cluster') this.founders = readBootstrapEntry(entry.command).founders;
      else this.admissions = withPromotion(this.admissions, entry);
  }
}

/** These admissions plus the one in a further entry. */
export function withPromotion(
  admitted: Identity['admitted'],
  { command, index }: { readonly command: string; readonly index: number },
): NonNullable<Identity['admitted']> {
  const [server, directory] = readPromotion(command);
  return newestOf(admitted, { [server]: { directory, index } });
}

/** The newest admission of each server; `admitted` itself when nothing is newer. */
export function newestOf(
  admitted: Identity['admitted'] = {},
  others: NonNullable<Identity['admitted']>,
): NonNullable<Identity['admitted']> {
  const newer = Object.entries(others).filter(
    ([server, { index }]) => index > (admitted[Number(server)]?.index ?? 0),
  );
  return newer.length === 0 ? admitted : { ...admitted, ...Object.fromEntries(newer) };
}
