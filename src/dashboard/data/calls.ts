import { bytesToHex, randomBytes } from '@noble/hashes/utils.js';
import { noteHeaders } from '../../protocol/authors.js';
import { errorTable } from '../../protocol/errors.js';
import type { NamedRecord, NameSpace, Records, Step, TransactionOutcome } from '../../protocol/records.js';
import { messageOf } from '../../util/errors.js';
import { request } from '../request.js';

/** The server has answered with an error. */
export class CallError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

/** Thrown when a write has neither been confirmed nor refused. */
export class UnknownOutcomeError extends Error {
  constructor(cause: unknown) {
    super(
      `The outcome is unknown (${messageOf(cause)}). The change may have been made, and it is safe to try again.`,
      { cause },
    );
  }
}

/** Like {@link request}, but throws the server's explanation unless the response is a success. */
export async function call(path: string, options?: RequestInit): Promise<Response> {
  const reply = await request(path, options).catch(() => {
    throw new Error('the server does not answer');
  });
  if (reply.ok) return reply;
  // The error page of a proxy is HTML.
  const isText = reply.headers.get('Content-Type')?.startsWith('text/plain') === true;
  throw new CallError(reply.status, isText ? (await reply.text()).trim() : `HTTP status ${reply.status}`);
}

export async function postJson<Result>(path: string, body: object, moreHeaders?: object): Promise<Result> {
  const headers = { 'Content-Type': 'application/json', ...moreHeaders };
  return (await (await call(path, { method: 'POST', headers, body: JSON.stringify(body) })).json()) as Result;
}

/** A linearizable read, which gives the revision that a write can be conditional on. */
export async function readRecord(of: NameSpace, name: string, at?: number): Promise<NamedRecord> {
  const [record] = (await postJson<Records>('../records', { [of]: [name], at }))[of];
  if (record === undefined) throw new Error('the server has sent no record');
  return record;
}

/** The last transaction, if its outcome is unknown. */
let unconfirmed: { readonly text: string; readonly id: string } | undefined;

/**
 * Every step must have a condition, which makes it safe to try again. The request id keeps a second attempt, by the user or
 * by the browser after a broken connection, from reporting a conflict with the first.
 * @throws CallError, UnknownOutcomeError
 */
export async function transact(
  steps: readonly Step[],
  epoch?: number,
  note?: string,
): Promise<TransactionOutcome> {
  const text = JSON.stringify([steps, epoch, note]);
  const id = unconfirmed?.text === text ? unconfirmed.id : bytesToHex(randomBytes(16));
  try {
    const headers = { 'Idempotency-Key': id, ...noteHeaders(note) };
    const outcome = await postJson<TransactionOutcome>('../transactions', { steps, epoch }, headers);
    unconfirmed = undefined;
    return outcome;
  } catch (error) {
    if (isRefusal(error)) throw error;
    unconfirmed = { text, id };
    throw new UnknownOutcomeError(error);
  }
}

/** Whether the error proves that a write had no effect. The error page of a proxy does not. */
function isRefusal(error: unknown): boolean {
  if (!(error instanceof CallError)) return false;
  const kinds = Object.values(errorTable).filter(({ word }) => error.message.startsWith(`${word}:`));
  return kinds.length === 0 ? error.status < 500 : kinds.every(({ outcome }) => outcome === 'notDone');
}
