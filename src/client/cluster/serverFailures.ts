import { majorityOf } from '../../raft/config.js';
import { codeOf } from '../../util/errors.js';
import { addressOf } from '../../wire/net/connections.js';
import type { ErrorKind } from '../../protocol/errors.js';
import { nothingListeningAt } from './errors.js';
import type { Failure } from './failures.js';
import type { ServerInfo } from './leaderFinder.js';

/** Why an operation has had no answer, as text for the user. */
interface Diagnosis {
  /** Whether a leader was found, and the text says what is wrong with it. */
  readonly isOfLeader: boolean;
  readonly text: string;
  /** Whether the last failure would add nothing to the text. */
  readonly isComplete?: boolean;
}

/** The errors of a server that takes no part in its cluster. */
const DOWN_KINDS: readonly (ErrorKind | undefined)[] = [
  'crashed',
  'crashedWhileWaiting',
  'failed',
  'failedWhileWaiting',
  'stopped',
  'stoppedWhileWaiting',
];

/** The last failure of one operation at each server. The last failure overall often comes from an irrelevant server. */
export class ServerFailures {
  private readonly failures = new Map<number, Failure>();
  /** The leader in the most recent leader hint. */
  private named: number | undefined;

  constructor(private readonly servers: readonly ServerInfo[]) {}

  note(server: number, failure: Failure): void {
    this.failures.set(server, failure);
    if (failure.leader !== undefined) this.named = failure.leader;
  }

  /** Undefined if the failures together say no more than the last one does. */
  diagnosis(): Diagnosis | undefined {
    if (this.servers.every(({ id }) => codeOf(this.failures.get(id)?.error) === 'ECONNREFUSED'))
      return { isOfLeader: false, text: nothingListeningAt(this.servers), isComplete: true };
    const [only, second] = this.servers;
    if (
      second === undefined &&
      this.named !== undefined &&
      this.failures.get(only?.id ?? 0)?.kind === 'notLeader'
    )
      return { isOfLeader: false, text: 'the client knows only a follower: give it the other servers too' };
    const leader = this.leaderProblem();
    const majority = this.majorityProblem();
    if (leader === undefined)
      return majority === undefined ? undefined : { isOfLeader: false, text: majority };
    return { isOfLeader: true, text: majority === undefined ? leader : `${majority}; ${leader}` };
  }

  private leaderProblem(): string | undefined {
    const { named, failures } = this;
    const isStillNamed = [...failures.values()].some(({ leader }) => leader === named);
    const failure = named === undefined || !isStillNamed ? undefined : failures.get(named);
    if (failure !== undefined && stateOf(failure) === 'silent')
      return `server ${named ?? ''} leads, but does not answer: ${failure.error.message}`;
    if (failure?.isDenial === true) return `server ${named ?? ''} leads, but: ${failure.error.message}`;
    for (const [id, { kind, error, detail }] of failures) {
      if (detail === 'unconfirmed') return `server ${id} leads, but a majority does not confirm the call`;
      if (kind === 'overloaded' && (id === named || !isStillNamed || named === undefined))
        return `server ${id} ${id === named ? 'leads, but ' : ''}refuses the call: ${error.message}`;
    }
    return undefined;
  }

  private majorityProblem(): string | undefined {
    const { length: all } = this.servers;
    const needed = majorityOf(all);
    const those = (state: ServerState): ServerInfo[] =>
      this.servers.filter(({ id }) => {
        const failure = this.failures.get(id);
        return failure !== undefined && stateOf(failure) === state;
      });
    const up = those('up');
    const down = those('down');
    const silent = those('silent');
    const need = `and ${needed} ${needed === 1 ? 'is' : 'are'} needed`;
    const absent = [...this.listed('down', down), ...this.listed('no answer', silent)].join('; ');
    const mostUp = all - down.length;
    if (mostUp < needed)
      return `${up.length < mostUp ? 'at most ' : ''}${mostUp} of ${all} servers ${mostUp === 1 ? 'is' : 'are'} up, ${need} (${absent})`;
    const mayAnswer = mostUp - silent.length;
    // Such an attempt was abandoned early because another server has a majority; its own server may merely be slow.
    const isOutrun = [...this.failures.values()].some(
      ({ timedOut, leader }) => timedOut && leader !== undefined,
    );
    if (mayAnswer >= needed || isOutrun) return undefined;
    return `${up.length} of ${all} servers ${up.length === 1 ? 'answers' : 'answer'}, ${need} (${absent})`;
  }

  private listed(state: string, servers: readonly ServerInfo[]): string[] {
    const names = servers.map((server) => {
      const isCrashed = this.failures.get(server.id)?.kind?.startsWith('crashed') === true;
      return `server ${server.id} at ${addressOf(server)}${isCrashed ? ', crashed by its hook' : ''}`;
    });
    return names.length === 0 ? [] : [`${state}: ${names.join(', ')}`];
  }
}

type ServerState = 'up' | 'down' | 'silent';

function stateOf({ kind, error, isDenial }: Failure): ServerState {
  if (isDenial === true) return 'up';
  if (kind !== undefined) return DOWN_KINDS.includes(kind) ? 'down' : 'up';
  return 'code' in error && error.code === 'ECONNREFUSED' ? 'down' : 'silent';
}
