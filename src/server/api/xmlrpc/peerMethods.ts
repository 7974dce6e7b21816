import type { Principal } from '../../../config/tokensFile.js';
import { toByteString } from '../../../util/bytes/byteStrings.js';
import type { ReplicatedLog } from '../../service/replicatedLog.js';
import type { Services } from '../../service/services.js';
import { RevokedTokenError } from '../../../protocol/errors.js';
import { TOKEN_REVOKED, tokenItemsOf, tokensIn } from '../../peers/forwardedTokens.js';
import { raftMethod, raftMethods, withCrashedFault } from './assignmentMethods.js';
import { method, type Method } from './method.js';
import type { MethodsForPeers } from './surfstoreMethods.js';
import { flag, optional, serverId, text, textOrBytes } from './validate.js';
import type { Replica } from '../../replica/replica.js';
import type { DashboardCalls } from '../../peers/dashboardCalls.js';
import type { PeerProbes } from '../../peers/peerProbes.js';
import { confirmationOf } from '../../peers/confirmationHeader.js';
import type { PeerResolver } from '../../peers/peerResolver.js';
import { carriedByXml, withoutXmlEscapes } from '../../../wire/xml/text.js';

type PeerReplica = Pick<Replica, 'node' | 'receiver'>;

/** The JSON that this server provides to the dashboards of other servers. */
interface OwnDashboard {
  sampleText(checksRestart: boolean, withHistory: boolean): Promise<string>;
  logTailText(principal: Principal | undefined): string;
}

interface Peers {
  readonly members: { readonly self: number };
  readonly probes: Pick<PeerProbes, 'hasTokens'>;
  readonly reached: Pick<PeerResolver, 'tell'>;
  readonly dashboardCalls: Pick<DashboardCalls, 'relayedSample'>;
}

/** The XML-RPC methods that only other servers call: the server side of `PeerNetwork`. */
export function peerMethods(
  replica: PeerReplica,
  { log, tokens }: Pick<Services, 'log' | 'tokens'>,
  dashboard: OwnDashboard,
  peers: Peers,
): MethodsForPeers {
  return {
    reports: reportMethods(dashboard, tokens, peers),
    requests: requestMethods(replica, log).map((each) => withCrashedFault(replica.node, each)),
  };
}

function reportMethods(
  dashboard: OwnDashboard,
  tokens: Services['tokens'],
  { members, probes, reached, dashboardCalls }: Peers,
): Method[] {
  return [
    method(
      'surfstore.sample',
      'monitor',
      [optional(flag('checkRestart')), optional(flag('withHistory')), optional(serverId('server'))],
      'string',
      'The status of this server and its counters as JSON, for the dashboards of other servers. With checkRestart it ' +
        'first reads its files, and calls its peers and its block store. With withHistory it adds its measurements of ' +
        'the last minutes. With a server it fetches the sample of that member, or {failure}. Answers when crashed too.',
      ([checksRestart = false, withHistory = false, server = members.self]) =>
        server === members.self
          ? dashboard.sampleText(checksRestart, withHistory)
          : dashboardCalls.relayedSample(server, checksRestart),
    ),
    method(
      'surfstore.logTail',
      'read',
      [],
      'string',
      'Term, vote, commit index and the newest entries of this server as JSON, each entry as a short label, for the ' +
        'dashboards of other servers. Answers when crashed too.',
      (_arguments, { principal }) => dashboard.logTailText(principal),
    ),
    method(
      'surfstore.reached',
      'peer',
      [flag('isInDoubt')],
      'string',
      'Only for the servers of this cluster: which servers this one reaches at the addresses in its cluster file, as JSON. ' +
        'Answers when crashed too.',
      ([isInDoubt]) => reached.tell(isInDoubt),
    ),
    method(
      'surfstore.hasTokens',
      'peer',
      [text('digest')],
      'boolean',
      'Only for the servers of this cluster: whether the tokens of this server have this digest. Answers when crashed too.',
      ([digest]) => probes.hasTokens(digest),
    ),
    method(
      'surfstore.tokenReport',
      'peer',
      [],
      'string',
      'Only for the servers of this cluster: the lines of the file of tokens without their secrets, and the last uses of ' +
        'tokens at this server, as JSON. Answers when crashed too.',
      () => carriedByXml(tokens.reportText()),
    ),
  ];
}

function requestMethods({ node, receiver }: PeerReplica, log: ReplicatedLog): Method[] {
  /** Never settles when the link is cut. */
  const heard = <T>(from: number, answer: () => Promise<T>): Promise<T> =>
    new Promise((resolve) => node.cutLinks.deliver(from, () => resolve(answer())));
  const { appendEntries, requestVote } = raftMethods(receiver);
  return [
    method(
      'surfstore.propose',
      'peer',
      [textOrBytes('command'), serverId('from'), optional(text('tokens'))],
      'string',
      'Only for the servers of this cluster: replicates a command that a client of the key/value service gave to one ' +
        'of them, and gives its result. On the leader only.',
      async ([command, from, tokens], { caller }) => {
        try {
          return await log.proposeForwarded(
            typeof command === 'string' ? withoutXmlEscapes(command) : toByteString(command),
            from,
            caller,
            (propose) => heard(from, propose),
            tokensIn(tokens ?? tokenItemsOf(caller)[0]),
          );
        } catch (error) {
          // A fault could not be told from a refusal of the follower's own token.
          if (error instanceof RevokedTokenError) return TOKEN_REVOKED;
          throw error;
        }
      },
      { waitsAs: 'forwarded' },
    ),
    method(
      'surfstore.readIndex',
      'peer',
      [serverId('from')],
      'int',
      'Only for the servers of this cluster: an index up to which the log is committed, confirmed by a majority since ' +
        'the call. On the leader only.',
      ([from], { caller }) =>
        heard(from, () =>
          log.readAsLeader({ caller }, from, confirmationOf(caller)).then(() => node.lastApplied),
        ),
    ),
    appendEntries,
    raftMethod('surfstore.installSnapshot', receiver),
    requestVote,
  ];
}
