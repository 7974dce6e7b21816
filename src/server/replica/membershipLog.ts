import type { Logger } from 'pino';
import type { NodeListener } from '../../driver/listener.js';
import { names, type Change, type Configuration } from '../../raft/membership/configuration.js';
import type { Identity } from '../../raft/types.js';
import type { Members } from '../peers/members.js';

const changeTexts: Readonly<Record<Change['kind'], string>> = {
  add: 'was added as a learner',
  promote: 'was promoted to voter',
  vacate: 'has a new data directory, and the old one is retired',
  move: 'was moved',
  remove: 'was removed',
};

/** Logs the changes of the configuration, and whether this server votes. Must be told after `Members`. */
export class MembershipLog implements NodeListener {
  /** The index of the last configuration that was reported; undefined before the start. */
  private index: number | undefined;
  private identity: Identity | undefined;
  private wasLearner = false;

  constructor(
    private readonly log: Pick<Logger, 'debug' | 'info' | 'warn'>,
    private readonly members: Members,
  ) {}

  configurationChanged(configuration: Configuration): void {
    const before = this.index;
    this.index = configuration.index;
    if (before === undefined) this.checkClusterFile();
    else if (configuration.index !== before) this.logChange(configuration, before);
    this.logOwnStatus();
  }

  identityChanged(identity: Identity): void {
    const { cluster, directory } = identity;
    this.identity = identity;
    this.log.debug({ cluster, directory }, 'the identity of the data directory has changed');
    this.logOwnStatus();
  }

  /** A longer cluster file adds nobody, and its new servers could bootstrap a second cluster. */
  private checkClusterFile(): void {
    const { members } = this;
    const others = members.idsOfFile.filter((id) => !members.has(id));
    if (others.length > 0 && members.configuration.isReconfigured !== true)
      this.log.warn(
        { servers: others },
        'the cluster file lists servers that are not members: add them with surfstore member add, and start them with --join',
      );
  }

  private logChange({ index, change }: Configuration, before: number): void {
    const members = this.members.list.map(({ id, state, address }) => `${id} ${state} ${address}`.trim());
    const fields = { index, members };
    if (index < before) this.log.info(fields, 'configuration: a change that was not committed is undone');
    else if (change === undefined) this.log.debug(fields, 'configuration: the first one is in the log');
    else this.log.info(fields, `configuration: server ${change.id} ${changeTexts[change.kind]}`);
  }

  private logOwnStatus(): void {
    const { configuration, self } = this.members;
    if (this.identity === undefined) return;
    const { cluster, directory, standing, isConfigured, isRetired } = this.identity;
    // The stored standing counts only in a cluster without a configuration.
    if (cluster === null || isRetired === true || (configuration.index === 0 && isConfigured === true))
      return;
    const isLearner =
      configuration.index > 0 ? !names(configuration, self, directory) : standing === 'learner';
    if (isLearner === this.wasLearner) return;
    this.wasLearner = isLearner;
    this.log.info(
      { cluster, directory },
      isLearner
        ? 'this data directory is new or was rolled back: the server is a non-voting learner until the leader promotes it'
        : 'this server was promoted: it votes, and counts towards a quorum',
    );
  }
}
