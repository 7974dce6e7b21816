// A follower's confirmation of its own read travels in a header of `surfstore.readIndex`.
import type { ReadConfirmation } from '../../raft/output.js';
import { HttpCall } from '../../wire/http/httpCall.js';

/** `TERM,DIRECTORY,RUN` */
const CONFIRMATION_HEADER = 'surfstore-following';
const CONFIRMATION = /^(\d{1,15}),([^,]*),([^,]*)$/;

export function confirmationHeaders(
  confirmation: ReadConfirmation | undefined,
): Readonly<Record<string, string>> | undefined {
  if (confirmation === undefined) return undefined;
  const { term, directory, run } = confirmation;
  return { [CONFIRMATION_HEADER]: `${term},${directory},${run}` };
}

/** Undefined if the call has no valid header. */
export function confirmationOf(call: object): ReadConfirmation | undefined {
  if (!(call instanceof HttpCall)) return undefined;
  const [, term, directory = '', run = ''] =
    CONFIRMATION.exec(String(call.request.headers[CONFIRMATION_HEADER])) ?? [];
  return term === undefined ? undefined : { term: Number(term), directory, run };
}
