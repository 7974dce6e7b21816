import type { OutgoingHttpHeaders } from 'node:http';
import type { ServerReply } from '../../wire/http/message.js';

/**
 * Adds headers to whichever response is later written to `reply`.
 * @param newStatus overrides the status of that response
 */
export function addHeaders(reply: ServerReply, added: OutgoingHttpHeaders, newStatus?: number): void {
  const writeHead = reply.writeHead.bind(reply);
  reply.writeHead = (status, headers) => writeHead(newStatus ?? status, { ...headers, ...added });
}
