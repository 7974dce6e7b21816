import { noteHeaders } from '../../protocol/authors.js';
import type { NamedRecord, NameSpace, Records, Step, TransactionOutcome } from '../../protocol/records.js';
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

export async function postJson<Result>(path: string, body: object, note?: string): Promise<Result> {
  const headers = { 'Content-Type': 'application/json', ...noteHeaders(note) };
  return (await (await call(path, { method: 'POST', headers, body: JSON.stringify(body) })).json()) as Result;
}

/** A linearizable read, which gives the revision that a write can be conditional on. */
export async function readRecord(of: NameSpace, name: string, at?: number): Promise<NamedRecord> {
  const [record] = (await postJson<Records>('../records', { [of]: [name], at }))[of];
  if (record === undefined) throw new Error('the server has sent no record');
  return record;
}

/** Repeating a step whose outcome is unknown is safe: if the first attempt took effect, the condition fails. */
export function transact(
  step: Step & { readonly ifRevision: number },
  epoch?: number,
): Promise<TransactionOutcome> {
  return postJson('../transactions', { steps: [step], epoch });
}
