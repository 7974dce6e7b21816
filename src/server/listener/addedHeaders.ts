import type { OutgoingHttpHeaders } from 'node:http';
import type { ServerReply } from '../../wire/http/message.js';

/** Adds headers to whatever answer a surface will give. @param newStatus replaces that of the answer */
export function addHeaders(reply: ServerReply, added: OutgoingHttpHeaders, newStatus?: number): void {
  const writeHead = reply.writeHead.bind(reply);
  reply.writeHead = (status, headers) => writeHead(newStatus ?? status, { ...headers, ...added });
}
