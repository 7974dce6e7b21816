// The operations whose argument and result are JSON objects. The routes of HTTP, the methods of XML-RPC, their
// validation, the clients' `call`, docs/openapi.yaml and docs/reference/calls.md all derive from this table.
import { type Activity, BURSTS, BURSTS_MAX } from '../activity.js';
import type { AllChangesPage } from '../allChanges.js';
import { checkLeaseId, PAGE_KEYS, PAGE_KEYS_MAX } from '../argumentChecks.js';
import { AUTHOR_KINDS } from '../authors.js';
import { TIMEOUT_MS_MAX } from '../command.js';
import { checkFileName } from '../fileInput.js';
import * as history from '../history.js';
import { checkAnyKey } from '../keyInput.js';
import * as records from '../records.js';
import type { TokenList, TokenRecord } from '../tokens.js';
import {
  anyName,
  flag,
  integer,
  leaseId,
  listOf,
  moment,
  omissible,
  oneOf,
  optional,
  revision,
  satisfying,
  text,
  unchecked,
  type CheckedMembers,
  type Member,
  type Members,
} from './members.js';

export interface Operation {
  /** The service in `server/service` whose file has the handler. */
  readonly service: 'records' | 'history' | 'leases' | 'tokens';
  readonly path: `/${string}`;
  /** With `prefix`, limited tokens are admitted too, and the service checks each name. */
  readonly needs: 'prefix read' | 'prefix write' | 'backup' | 'operate' | 'peer';
  /** A `write` takes the member `request`, with which it takes effect once. The others are safe to repeat. */
  readonly effect: 'read' | 'write' | 'idempotent';
  /** A renewal waits for memory only behind other renewals. */
  readonly waitsAs?: 'renewal';
  /** The client refuses `undefined` in the argument, which JSON would drop together with a condition or a limit. */
  readonly isStrict?: true;
  /** The members of the argument, besides `request` and `timeout_ms`. */
  readonly members: Members;
  readonly result: Result<unknown>;
  /** A valid argument, for error messages. */
  readonly example: string;
  readonly help: string;
}

/** By `member`, which every result has, a client recognizes the answer. `type` is never set. */
interface Result<Type> {
  readonly member: string;
  readonly type?: Type;
}

function gives<Type>(member: keyof Type & string): Result<Type> {
  return { member };
}

/** Longer than the cursor of a listing that has stopped at the longest name. */
const CURSOR_CHARS_MAX = 64 * 1024;
export const POSITION_ADVICE =
  'give the revision and the timeline of the previous page as after and timeline, or neither';

const of: Member<records.NameSpace> = oneOf(['files', 'keys']);
const names = { prefix: optional(text, ''), name: optional(anyName) };
const limit = optional(integer(1, PAGE_KEYS_MAX), PAGE_KEYS);
const lease = { members: { id: leaseId }, example: '{"id": "7587869213154821"}' };
const DIGEST = '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08';

/** Refers to a schema that docs/openapi.yaml spells out, for a member that is checked by hand. */
function described(name: string): object {
  return { $ref: `#/components/schemas/${name}` };
}

const declared = {
  getRecords: {
    service: 'records',
    path: '/records',
    needs: 'prefix read',
    effect: 'read',
    members: {
      files: optional(
        listOf((name) => checkFileName('a file name', name), records.NAMES_MAX, 'names'),
        [],
      ),
      keys: optional(listOf(checkAnyKey, records.NAMES_MAX, 'names'), []),
      at: optional(moment),
    },
    result: gives<records.Records>('revision'),
    example: '{"files": ["a.txt"], "keys": ["color"]}',
    help: 'Reads the records of up to 1,000 files and keys, all as of one revision.',
  },
  getChanges: {
    service: 'records',
    path: '/feed',
    needs: 'prefix read',
    effect: 'read',
    members: {
      of,
      ...names,
      cursor: optional(
        satisfying<string>(
          text.schema,
          (given) => typeof given === 'string' && given.length <= CURSOR_CHARS_MAX,
          'must be the cursor of the previous page; omit it to begin a listing',
        ),
      ),
      limit,
      wait_ms: optional(integer(0, TIMEOUT_MS_MAX), 0),
      at: optional(moment),
      every_change: optional(flag, false),
      binary_names: optional(flag, false),
      partial: optional(flag, false),
      archive: optional(oneOf(['permanent', 'noted'])),
    },
    result: gives<records.ChangePage>('cursor'),
    example: '{"of": "keys", "prefix": "config/"}',
    help:
      'Lists a prefix or one name in pages. With the last cursor it continues, and then gives what has changed, for which ' +
      'it waits up to wait_ms. Whenever more is false, the records so far equal the store at revision.',
  },
  transact: {
    service: 'records',
    path: '/transactions',
    needs: 'prefix write',
    effect: 'write',
    isStrict: true,
    members: {
      steps: unchecked<readonly records.Step[]>(described('Steps')),
      epoch: optional(integer(0)),
      unchanged: optional(unchecked<records.UnchangedPrefix>(described('UnchangedPrefix'))),
    },
    result: gives<records.TransactionOutcome>('applied'),
    example: '{"steps": [{"key": "color", "ifRevision": 0, "value": "red"}]}',
    help: 'Performs all steps under one revision, or none. A failed condition is no error: failed is the position of its step.',
  },
  deletePrefix: {
    service: 'records',
    path: '/delete-prefix',
    needs: 'prefix write',
    effect: 'write',
    members: { prefix: text, all: optional(unchecked<boolean>(flag.schema)) },
    result: gives<{ readonly deleted: number }>('deleted'),
    example: '{"prefix": "jobs/"}',
    help: 'Atomically deletes the keys with a prefix, unless it covers a sibling, as app does for app/ and app-admin/. An empty prefix needs all.',
  },
  getVersions: {
    service: 'history',
    path: '/versions',
    needs: 'prefix read',
    effect: 'read',
    members: {
      of,
      name: anyName,
      before: optional(revision('before must be the last revision of the previous page')),
      limit,
    },
    result: gives<history.VersionsAndRenames>('versions'),
    example: '{"of": "files", "name": "a.txt"}',
    help: 'Reads the records of one name, newest first, each with its time.',
  },
  getActivity: {
    service: 'history',
    path: '/history/activity',
    needs: 'prefix read',
    effect: 'read',
    members: {
      of,
      prefix: names.prefix,
      since: optional(moment),
      limit: optional(integer(1, BURSTS_MAX), BURSTS),
      by: optional(text),
      by_kind: optional(oneOf(AUTHOR_KINDS)),
      by_note: optional(text),
    },
    result: gives<Activity>('bursts'),
    example: '{"of": "files", "prefix": "photos/"}',
    help: 'Summarizes the recent changes in bursts, newest first.',
  },
  getAllChanges: {
    service: 'history',
    path: '/history/changes',
    needs: 'backup',
    effect: 'read',
    members: {
      after: optional(revision(POSITION_ADVICE)),
      timeline: optional(unchecked<string>(text.schema)),
    },
    result: gives<AllChangesPage>('timeline'),
    example: '{}',
    help: 'Reads every change of files and keys in order, after the revision and timeline of the previous page, or from now on.',
  },
  previewForget: {
    service: 'history',
    path: '/history/preview-forget',
    needs: 'operate',
    effect: 'read',
    members: { seconds: integer(0, 2 ** 31 - 1) },
    result: gives<history.ForgetPreview>('versions'),
    example: '{"seconds": 7776000}',
    help: 'Counts the old versions of files that forgetDeleted with this age would discard.',
  },
  getHistory: {
    service: 'history',
    path: '/history',
    needs: 'prefix read',
    effect: 'read',
    members: { ...names, noted: optional(flag, false) },
    result: gives<history.HistoryStatus>('revision'),
    example: '{}',
    help: 'Reads the budget, size and oldest revision of each history. Each archive has the oldest revision of these names.',
  },
  keepHistory: {
    service: 'history',
    path: '/history/keep',
    needs: 'operate',
    effect: 'write',
    members: {
      files_bytes: optional(integer(0, history.HISTORY_BYTES_MAX)),
      keys_bytes: optional(integer(0, history.HISTORY_BYTES_MAX)),
      files_for_ms: optional(integer(0)),
      keys_for_ms: optional(integer(0)),
    },
    result: gives<history.HistoryStatus>('revision'),
    example: '{"files_bytes": 16777216, "keys_bytes": 16777216}',
    help: 'Changes the given budgets and retention times.',
  },
  compactHistory: {
    service: 'history',
    path: '/history/compact',
    needs: 'operate',
    effect: 'idempotent',
    isStrict: true,
    members: { of: omissible(of), at: omissible(moment) },
    result: gives<history.HistoryStatus>('revision'),
    example: '{"of": "keys", "at": 120}',
    help: 'Discards the history before a moment, by default all of it.',
  },
  holdHistory: {
    service: 'history',
    path: '/history/hold',
    needs: 'prefix write',
    effect: 'idempotent',
    members: { of, ...names, at: moment },
    result: gives<{ readonly revision: number; readonly for_ms: number }>('revision'),
    example: '{"of": "files", "prefix": "photos/", "at": 120}',
    help: 'Keeps a moment readable while these names are reverted to it, within twice the budget.',
  },
  grantLease: {
    service: 'leases',
    path: '/leases/grant',
    needs: 'prefix write',
    effect: 'write',
    members: { ttl_ms: integer(records.TTL_MS_MIN, records.TTL_MS_MAX) },
    result: gives<history.GrantedLease>('id'),
    example: '{"ttl_ms": 10000}',
    help: 'Grants a lease. Its keys vanish together when it is not renewed in time.',
  },
  renewLease: {
    service: 'leases',
    path: '/leases/renew',
    needs: 'prefix write',
    effect: 'idempotent',
    ...lease,
    result: gives<history.GrantedLease>('id'),
    help: 'Restarts the time to live of a lease.',
  },
  renewLeases: {
    service: 'leases',
    path: '/leases/renew-many',
    needs: 'prefix write',
    effect: 'idempotent',
    waitsAs: 'renewal',
    members: { ids: listOf(checkLeaseId, history.RENEWED_LEASES_MAX, 'lease ids') },
    result: gives<{ readonly ended: readonly string[] }>('ended'),
    example: '{"ids": ["7587869213154821"]}',
    help: 'Renews up to 1,000 leases, and gives the ids of those that no longer exist.',
  },
  revokeLease: {
    service: 'leases',
    path: '/leases/revoke',
    needs: 'prefix write',
    effect: 'write',
    ...lease,
    result: gives<{ readonly deleted: number }>('deleted'),
    help: 'Removes a lease, and gives the number of its keys, which are deleted with it.',
  },
  getLeases: {
    service: 'leases',
    path: '/leases',
    needs: 'prefix read',
    effect: 'read',
    members: {
      id: optional(leaseId),
      after: optional(unchecked<string>(leaseId.schema)),
      limit: optional(unchecked<number>(limit.schema), PAGE_KEYS),
    },
    result: gives<history.LeasePage>('leases'),
    example: lease.example,
    help: 'Reads a page of leases or, with id, one lease with its keys.',
  },
  getTokens: {
    service: 'tokens',
    path: '/tokens',
    needs: 'peer',
    effect: 'read',
    members: {},
    result: gives<TokenList>('tokens'),
    example: '{}',
    help: 'Lists the tokens of the cluster and the lines of all files of tokens, with their last uses. The members in unanswered have not reported theirs.',
  },
  addTokens: {
    service: 'tokens',
    path: '/tokens/add',
    needs: 'peer',
    effect: 'idempotent',
    members: { tokens: unchecked<readonly TokenRecord[]>(described('NewTokens')) },
    result: gives<{ readonly applied: boolean }>('applied'),
    example: `{"tokens": [{"digest": "${DIGEST}", "name": "laptop", "permissions": "write"}]}`,
    help: 'Adds up to 200 tokens. Each replaces a token with the same digest, unless that is revoked.',
  },
  removeTokens: {
    service: 'tokens',
    path: '/tokens/remove',
    needs: 'peer',
    effect: 'idempotent',
    members: { digests: unchecked<readonly string[]>(described('TokenDigests')) },
    result: gives<{ readonly applied: boolean }>('applied'),
    example: `{"digests": ["${DIGEST}"]}`,
    help: 'Revokes up to 200 tokens for ever, whether the cluster or a file has them.',
  },
} as const satisfies Record<string, Operation>;

type Declared = typeof declared;

/** The name of a [call](../../../docs/reference/calls.md). */
export type OperationName = keyof Declared;

/** In XML-RPC and in the metrics, the names are in lower case. */
export const OPERATIONS: Declared & Readonly<Record<OperationName, Operation>> = declared;

type Given<Member> = Member extends { readonly given?: infer Value } ? Value : never;
type OptionalIn<All> = {
  [Name in keyof All]: All[Name] extends { isOptional: true } ? Name : never;
}[keyof All];
type GivenMembers<All> = { readonly [Name in Exclude<keyof All, OptionalIn<All>>]: Given<All[Name]> } & {
  readonly [Name in OptionalIn<All>]?: Given<All[Name]> | undefined;
};

/** The argument of a [call](../../../docs/reference/calls.md). */
export type ArgumentOf<Name extends OperationName> = GivenMembers<Declared[Name]['members']> &
  (Declared[Name]['effect'] extends 'write' ? { readonly request?: string | undefined } : unknown);

/** The result of a [call](../../../docs/reference/calls.md). */
export type ResultOf<Name extends OperationName> = NonNullable<Declared[Name]['result']['type']>;

/** The argument as the service gets it: valid, and with its defaults. */
export type CheckedArgumentOf<Name extends OperationName> = CheckedMembers<Declared[Name]['members']>;

/** The names of the members that a call may have, besides `timeout_ms`. */
export function memberNamesOf({ members, effect }: Operation): string[] {
  return [...Object.keys(members), ...(effect === 'write' ? ['request'] : [])];
}
