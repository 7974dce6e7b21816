import { inWords, type Reply } from '../subject/reply.js';
import { GRADER, type TimedCall, type Timeline } from '../timeline/timeline.js';
import { httpExchange, parsedJson, type Exchange } from './exchange.js';

/** A call may be forwarded to the leader, and wait there for a majority. */
const CALL_MS = 5_000;
const STATUS_MS = 1_000;
const TEXT_MAX = 200;
const ITEMS_SHOWN = 8;
const STATUS_PATH = '/admin/status';

/** The text of the fault for a refused connection. */
export const REFUSED = 'the connection was refused';

/** How a list is sent with APPEND: as in the example of the assignment, or as its text says. */
export type AppendForm = 'list' | 'text';

/** The state of a server, as PySyncObj reports it. Undefined: it does not say, or not in a way that is understood. */
interface RaftStatus {
  readonly role: 'follower' | 'candidate' | 'leader' | undefined;
  /** As reported: a name, an address or an object; null: there is none. */
  readonly leader: unknown;
  readonly term: number | undefined;
  readonly commitIndex: number | undefined;
}

/** One server of the key/value service, seen only through the calls of the assignment. */
export class KeysServer {
  constructor(
    readonly id: number,
    private readonly port: number,
    private readonly timeline: Timeline,
    /** The factor by which the default time limits are stretched on this machine. */
    private readonly allowance = 1,
    private readonly client = GRADER,
  ) {}

  /** The same server, called by one of many concurrent clients. */
  calledBy(client: string): KeysServer {
    return new KeysServer(this.id, this.port, this.timeline, this.allowance, client);
  }

  put(key: string, value: readonly string[], timeoutMs = CALL_MS * this.allowance): Promise<Reply> {
    return this.ask('call', pathOf(key), { type: 'PUT', value }, timeoutMs);
  }

  append(key: string, value: string, form: AppendForm, timeoutMs = CALL_MS * this.allowance): Promise<Reply> {
    return this.ask(
      'call',
      pathOf(key),
      { type: 'APPEND', value: form === 'list' ? [value] : value },
      timeoutMs,
    );
  }

  get(key: string, timeoutMs = CALL_MS * this.allowance): Promise<Reply> {
    return this.ask('call', pathOf(key), undefined, timeoutMs);
  }

  /** A GET that is repeated until something is there. */
  poll(key: string): Promise<Reply> {
    return this.ask('poll', pathOf(key), undefined, CALL_MS * this.allowance);
  }

  statusReply(timeoutMs = CALL_MS * this.allowance): Promise<Reply> {
    return this.ask('call', STATUS_PATH, undefined, timeoutMs);
  }

  /** Undefined: no answer, or not a status. */
  async status(): Promise<RaftStatus | undefined> {
    return statusOf(await this.ask('statePoll', STATUS_PATH, undefined, STATUS_MS * this.allowance));
  }

  /** Sends a POST if there is a body, and a GET otherwise. */
  private async ask(
    kind: TimedCall['kind'],
    path: string,
    body: object | undefined,
    timeoutMs: number,
  ): Promise<Reply> {
    const { timeline, client, id: server, port } = this;
    const method = body === undefined ? 'GET' : 'POST';
    const text = `${method} ${path}${body === undefined ? '' : ` ${JSON.stringify(body)}`}`;
    const call = timeline.begin({ client, server, text, kind });
    const exchange = await httpExchange({ port, method, path, body, timeoutMs });
    const reply = replyOf(exchange, performance.now() - call.sentAt);
    const role = path === STATUS_PATH ? statusOf(reply)?.role : undefined;
    timeline.end(call, reply, {
      text:
        kind === 'statePoll' && role !== undefined
          ? `the state of a ${role}`
          : (listEndText(reply) ?? answerText(reply)),
      isResult: reply.kind === 'value',
      leads: role && role === 'leader',
    });
    return reply;
  }
}

/** Lists grow at their end, so that is what tells long ones apart. Undefined for any other answer. */
function listEndText(reply: Reply): string | undefined {
  const list = listOf(reply)?.list ?? [];
  if (list.length <= ITEMS_SHOWN) return undefined;
  return `${list.length} items, of which the last are ${inWords(list.slice(-ITEMS_SHOWN))}`;
}

function pathOf(key: string): string {
  return `/keys/${encodeURIComponent(key)}`;
}

/** Any 2xx is success except 202, which means accepted but not yet done. */
function replyOf(exchange: Exchange, ms: number): Reply {
  if (exchange.kind === 'refused') return { kind: 'fault', text: REFUSED, ms };
  if (exchange.kind === 'silent') return { kind: 'silent', text: exchange.text, ms };
  const { status, text } = exchange;
  if (status >= 200 && status < 300 && status !== 202)
    return { kind: 'value', value: text === '' ? null : (parsedJson(text) ?? text), ms };
  return { kind: 'fault', text: `status ${status} ${text.slice(0, TEXT_MAX)}`.trim(), ms };
}

/** For example `["a"]`, `status 404`, `no answer: within 5 s`. */
export function answerText(reply: Reply): string {
  if (reply.kind === 'value') return reply.value === null ? 'success' : inWords(reply.value);
  return reply.kind === 'fault' ? reply.text : `no answer: ${reply.text}`;
}

/** The list that a GET returned, and how its form differs from a JSON list. */
interface ReadList {
  readonly list: readonly unknown[];
  /** Undefined: it is a JSON list. */
  readonly remark: string | undefined;
}

/**
 * The list that a GET returned; an empty one for a key that was never written. A list within an object, or in Python's
 * notation, is understood, since the assignment does not say how a list is to be sent.
 */
export function listOf(reply: Reply): ReadList | undefined {
  if (reply.kind === 'fault')
    return reply.text.startsWith('status 4') ? { list: [], remark: undefined } : undefined;
  if (reply.kind !== 'value') return undefined;
  const { value } = reply;
  if (value === null || value === 'None') return { list: [], remark: undefined };
  if (Array.isArray(value)) return { list: value, remark: undefined };
  if (typeof value === 'object') {
    const lists = Object.values(value).filter((member) => Array.isArray(member));
    const [list] = lists;
    return lists.length === 1 && list !== undefined
      ? { list, remark: 'The list is wrapped in an object; clients expect a plain list.' }
      : undefined;
  }
  const list = typeof value === 'string' ? pythonList(value) : undefined;
  return list === undefined
    ? undefined
    : {
        list,
        remark: "The list is in the format of Python's str(), which is not JSON; use json.dumps(value).",
      };
}

/** For example `['cat', 'dog']`: strings in one kind of quotes, with no quotes or backslashes inside. */
function pythonList(text: string): string[] | undefined {
  if (!/^\s*\[\s*('[^'\\]*'\s*(,\s*'[^'\\]*'\s*)*)?\]\s*$/.test(text)) return undefined;
  return [...text.matchAll(/'([^']*)'/g)].map(([, item = '']) => item);
}

const roles = ['follower', 'candidate', 'leader'] as const;

/** The names in PySyncObj's `getStatus()`, and alternatives that are accepted for them. */
const names = {
  state: ['state', 'role', 'raft_state', 'raftState'],
  leader: ['leader', 'leader_id', 'leaderId'],
  term: ['raft_term', 'term', 'current_term', 'currentTerm'],
  commitIndex: ['commit_idx', 'commit_index', 'commitIndex'],
} as const;

export function statusOf(reply: Reply): RaftStatus | undefined {
  if (reply.kind !== 'value' || typeof reply.value !== 'object' || reply.value === null) return undefined;
  const fields = reply.value as Readonly<Record<string, unknown>>;
  const under = (known: readonly string[]): unknown => fields[known.find((name) => name in fields) ?? ''];
  const state = under(names.state);
  const role =
    typeof state === 'number'
      ? roles[state]
      : roles.find((each) => typeof state === 'string' && state.toLowerCase().includes(each));
  return {
    role,
    leader: under(names.leader) ?? null,
    term: numberOf(under(names.term)),
    commitIndex: numberOf(under(names.commitIndex)),
  };
}

/** How an answer differs from a PySyncObj status; undefined: it does not. */
export function statusProblem(reply: Reply): string | undefined {
  const status = statusOf(reply);
  if (status === undefined || reply.kind !== 'value')
    return `gave ${answerText(reply)}, which is not a JSON object`;
  const missing = Object.values(names).find(([name]) => !(name in (reply.value as object)));
  if (missing !== undefined) return `has no ${missing[0]}`;
  if (status.role === undefined) return 'has no state of 0, 1 or 2 (follower, candidate, leader)';
  if (status.term === undefined) return 'has no whole number as raft_term';
  return status.commitIndex === undefined ? 'has no whole number as commit_idx' : undefined;
}

function numberOf(value: unknown): number | undefined {
  return typeof value === 'number' && Number.isInteger(value) ? value : undefined;
}
