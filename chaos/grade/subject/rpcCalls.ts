import { RpcFault } from '../../calls/outcome.js';
import type { RpcParameter } from '../../calls/rpcClient.js';
import type { TimedCall, Timeline } from '../timeline/timeline.js';
import { asTruth, inWords, replyText, type Reply } from './reply.js';

/** Python writes the class of an exception in front of its text. */
const CLASS_OF_EXCEPTION = /^<class '(?:\w+\.)*(\w+)'>:/;

interface RpcCall extends Pick<TimedCall, 'client' | 'server'> {
  /** Without `surfstore.` in front. */
  readonly method: string;
  readonly params: readonly RpcParameter[];
  readonly isPoll: boolean;
}

/**
 * Records an XML-RPC call that has just been sent, and later its reply.
 *
 * @param outcome what `RpcClient.call` has returned
 */
export function recordCall(
  timeline: Timeline,
  call: RpcCall,
  outcome: Promise<unknown>,
): { readonly id: number; readonly reply: Promise<Reply> } {
  const { client, server, method, params } = call;
  const text = `${method}(${params.map(inWords).join(', ')})`;
  const timed = timeline.begin({ client, server, text, kind: kindOf(call), request: { method, params } });
  const end = (reply: Reply): Reply => {
    const leads = method === 'isLeader' ? asTruth(reply) : undefined;
    timeline.end(timed, reply, { text: replyText(reply), isResult: reply.kind === 'value', leads, reply });
    return reply;
  };
  const reply = outcome.then(
    (value) => end({ kind: 'value', value: value ?? null, ms: performance.now() - timed.sentAt }),
    (error: unknown) => end(replyOfError(error, performance.now() - timed.sentAt)),
  );
  return { id: timed.id, reply };
}

function kindOf({ method, isPoll }: RpcCall): TimedCall['kind'] {
  if (method === 'crash' || method === 'restore') return method;
  if (!isPoll) return 'call';
  return method === 'tester_getversion' ? 'poll' : 'statePoll';
}

function replyOfError(error: unknown, ms: number): Reply {
  if (error instanceof RpcFault)
    return { kind: 'fault', text: error.text.replace(CLASS_OF_EXCEPTION, '$1:').trim(), ms };
  const text = error instanceof Error ? error.message : String(error);
  return { kind: 'silent', text: text.replace(/^no answer /, ''), ms };
}
