// The membership of a cluster whose servers are fixed by its cluster file. It applies while the log holds no
// configuration: in memory, which is the default, in clusters that mix in-memory and durable servers, and in the old
// directories of a cluster until all of its servers have been up together.
//
// Rule U1: the members are the servers of the cluster file. A `cluster` entry names the directories of the bootstrap,
// and an `admit` entry names a server's new directory. A directory counts if the newest of these entries for its server
// names it, or none does, and if it also does not call itself a learner.
import type { RaftState } from '../state.js';
import type {
  Entry,
  Identity,
  MemberStatus,
  Message,
  MismatchReason,
  NodeId,
  Promotion,
  Sender,
} from '../types.js';
import {
  configurationEntry,
  firstConfiguration,
  recoveredConfiguration,
  type ConfigurationRecord,
} from './configuration.js';
import type { StoredIdentity } from './storedIdentity.js';

type Promotions = NonNullable<Identity['admitted']>;

/** Decodes an `admit` entry, `SERVER DIRECTORY`. */
function readPromotion(command: string): [server: NodeId, directory: string] {
  const [server, directory = ''] = command.split(' ');
  return [Number(server), directory];
}

/** Decodes a `cluster` entry, `ID SERVER:DIRECTORY ...`. */
function readBootstrapEntry(command: string): { cluster: string; founders: Identity['founders'] } {
  const [cluster = '', ...named] = command.split(' ');
  const founders = named.map((each): [string, string] => {
    const colon = each.indexOf(':');
    return [each.slice(0, colon), each.slice(colon + 1)];
  });
  return { cluster, founders: Object.fromEntries(founders) };
}

/** Merges promotions, keeping the latest for each server. Returns `known` itself if nothing is newer. */
function newestOf(known: Promotions, others: Promotions): Promotions {
  const newer = Object.entries(others).filter(
    ([server, { index }]) => index > (known[Number(server)]?.index ?? 0),
  );
  return newer.length === 0 ? known : { ...known, ...Object.fromEntries(newer) };
}

function withPromotion(known: Promotions, { command, index }: Entry): Promotions {
  const [server, directory] = readPromotion(command);
  return newestOf(known, { [server]: { directory, index } });
}

/** What the `cluster` and `admit` entries of a log say, whether or not they are committed. */
interface Reading {
  readonly entries: readonly Entry[];
  readonly stored: Identity['admitted'];
  readonly promotions: Promotions;
  readonly founders: Identity['founders'];
  readonly cluster: string | null;
}

export class FixedMembership {
  private cached: Reading | null = null;

  constructor(
    private readonly state: RaftState,
    private readonly stored: StoredIdentity,
  ) {}

  /** The id in the log's `cluster` entry; null if there is none. */
  get cluster(): string | null {
    return this.reading.cluster;
  }

  /** Whether this server counts. */
  get isVoter(): boolean {
    return this.counts(this.state.id, this.stored.identity ?? undefined);
  }

  /** Rule U1. A server in memory has no directory, and so counts only if no entry names one. */
  counts(server: NodeId, claim?: Pick<Sender, 'directory' | 'standing'>): boolean {
    return claim?.standing !== 'learner' && this.names(server, claim?.directory ?? '');
  }

  /** A bootstrap member that holds the `cluster` entry of the cluster that it joins cannot have lost anything. */
  standingIn(cluster: string): MemberStatus {
    return this.stored.identity?.standing === 'founder' && this.cluster === cluster ? 'voter' : 'learner';
  }

  /** The command of the `cluster` entry, which names the same directories as this configuration. */
  bootstrapCommand({ cluster, members }: ConfigurationRecord): string {
    const named = members.flatMap(({ id, directory }) => (directory === null ? [] : `${id}:${directory}`));
    return [cluster, ...named].join(' ');
  }

  /**
   * The command of the `admit` entry for a learner that has caught up; undefined while such an entry is on its way. A
   * learner that has received a snapshot in place of its entry needs another.
   */
  admitCommand(server: NodeId, directory: string, commitIndex: number): string | undefined {
    const promotion = this.reading.promotions[server];
    const isUnderWay = promotion?.directory === directory && commitIndex < promotion.index;
    return isUnderWay ? undefined : `${server} ${directory}`;
  }

  /**
   * Rule U2: the first configuration of an upgraded cluster names only directories that count already. The directories
   * that `admit` entries have displaced are retired.
   */
  upgraded(cluster: string, countingDirectoryOf: (id: NodeId) => string | null): ConfigurationRecord {
    const { entries, founders } = this.reading;
    const admitted = entries
      .filter(({ kind }) => kind === 'admit')
      .map(({ command }) => readPromotion(command));
    const founding = Object.entries({ ...this.stored.identity?.founders, ...founders });
    const retired = [...founding, ...admitted].flatMap(([server, directory]) =>
      this.names(Number(server), directory) ? [] : directory,
    );
    return { ...firstConfiguration(cluster, this.state.config.servers, countingDirectoryOf), retired };
  }

  /** Gives a configuration to a directory that an earlier release has recovered or restored, but never started. */
  convertRecovered(): void {
    const { state, stored } = this;
    const { identity } = stored;
    if (identity?.standing !== 'founder' || identity.cluster === null || this.cluster !== null) return;
    if (state.term === 0) state.setHardState(1, null);
    const record = recoveredConfiguration(
      identity.cluster,
      state.config.servers,
      state.id,
      identity.directory,
    );
    state.append([configurationEntry({ term: state.term, index: state.log.lastIndex + 1 }, record)]);
    stored.update({ standing: 'learner', isConfigured: true });
  }

  /** The recipient's newest promotion, from which a replaced process learns that it must stop. */
  metadataFor(server: NodeId): Pick<Message, 'admitted'> {
    const promotion = this.reading.promotions[server];
    if (promotion === undefined) return {};
    return { admitted: { ...promotion, isCommitted: promotion.index <= this.state.commitIndex } };
  }

  /** Whether the `acknowledged` index of a message refers to this directory. */
  isAddressee({ directory, standing }: Identity, { admitted }: Message): boolean {
    return standing !== 'learner' && (admitted?.directory ?? directory) === directory;
  }

  /**
   * Which end of a message, if any, runs in memory although that server is known to have a data directory. Such a
   * process has lost its votes and acknowledgements, so the two reject each other.
   */
  disklessSide({ from, sender, met, admitted }: Message): MismatchReason | null {
    const { identity } = this.stored;
    if (identity === null && (met ?? admitted) !== undefined) return 'selfDiskless';
    if ((sender?.directory ?? '') !== '') return null;
    const wasSeen = (identity?.met[from] ?? identity?.founders[from]) !== undefined;
    return wasSeen || !this.names(from, '') ? 'peerDiskless' : null;
  }

  /** Whether the sender calls itself a voter, although the log names another directory for its server. */
  isDisplaced(from: NodeId, { directory, standing }: Sender): boolean {
    return standing !== 'learner' && directory !== '' && !this.names(from, directory);
  }

  hasCommittedPromotionOf(server: NodeId): boolean {
    return this.metadataFor(server).admitted?.isCommitted === true;
  }

  /** Takes the committed promotions that a message reports. */
  learnFrom(message: Message): void {
    if (message.admitted?.isCommitted === true) this.retireIfDisplacedBy(message.admitted);
    if (message.type === 'installSnapshot')
      this.storePromotions((known) => newestOf(known, message.admissions ?? {}));
  }

  /** Applies a committed entry to the identity. The log is replayed after a restart, so this may happen twice. */
  committed(entry: Entry): void {
    const { state, stored } = this;
    const { identity } = stored;
    if (identity === null) return;
    if (entry.kind === 'cluster' && Object.keys(identity.founders).length === 0) {
      const { cluster, founders } = readBootstrapEntry(entry.command);
      if (identity.cluster === null ? identity.standing !== 'founder' : identity.cluster !== cluster) return;
      stored.update({ cluster, founders, standing: identity.standing === 'learner' ? 'learner' : 'voter' });
    } else if (entry.kind === 'admit') {
      this.storePromotions((known) => withPromotion(known, entry));
      if (entry.command === `${state.id} ${identity.directory}` && identity.standing === 'learner')
        stored.update({ standing: 'voter' });
      const ownAdmission = stored.identity?.admitted?.[state.id];
      if (ownAdmission?.index === entry.index) this.retireIfDisplacedBy(ownAdmission);
    }
  }

  private storePromotions(merge: (known: Promotions) => Promotions): void {
    const known = this.stored.identity?.admitted ?? {};
    const admitted = merge(known);
    if (admitted !== known) this.stored.update({ admitted });
  }

  /** A promotion that is older than this directory's own is ignored. */
  private retireIfDisplacedBy({ directory, index }: Promotion): void {
    const { identity } = this.stored;
    if (identity?.standing !== 'voter' || directory === identity.directory || identity.isRetired === true)
      return;
    const ownPromotion = this.reading.promotions[this.state.id];
    if (ownPromotion?.directory !== identity.directory || ownPromotion.index < index)
      this.stored.update({ isRetired: true });
  }

  private names(server: NodeId, directory: string): boolean {
    const { promotions, founders } = this.reading;
    return (promotions[server]?.directory ?? founders[server] ?? directory) === directory;
  }

  private get reading(): Reading {
    const entries = this.state.log.membershipEntries;
    const stored = this.stored.identity?.admitted;
    if (this.cached?.entries === entries && this.cached.stored === stored) return this.cached;
    const promotions = entries.filter(({ kind }) => kind === 'admit').reduce(withPromotion, stored ?? {});
    const first = entries.findLast(({ kind }) => kind === 'cluster');
    const bootstrap =
      first === undefined ? { cluster: null, founders: {} } : readBootstrapEntry(first.command);
    return (this.cached = { entries, stored, promotions, ...bootstrap });
  }
}
