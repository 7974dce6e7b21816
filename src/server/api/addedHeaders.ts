import type { OutgoingHttpHeaders } from 'node:http';
import { MEMBERS_HEADER } from '../../protocol/members.js';
import type { ServerReply } from '../../wire/http/message.js';

/**
 * Adds headers to whichever response is later written to `reply`.
 * @param newStatus overrides the status of that response
 */
export function addHeaders(reply: ServerReply, added: OutgoingHttpHeaders, newStatus?: number): void {
  const writeHead = reply.writeHead.bind(reply);
  reply.writeHead = (status, headers) => writeHead(newStatus ?? status, { ...headers, ...added });
}

/** Reads the index only when the response is written, because a long poll may wait through a change of the members. */
export function addMembersHeader(reply: ServerReply, index: () => number | undefined): void {
  if (index() === undefined) return;
  const writeHead = reply.writeHead.bind(reply);
  reply.writeHead = (status, headers) => {
    // This runs for every call, and an object spread that adds a property is slower.
    const all: OutgoingHttpHeaders = Object.assign({}, headers);
    all[MEMBERS_HEADER] = index() ?? 0;
    return writeHead(status, all);
  };
}
