import type { Conversation } from './conversation.js';
import * as http from './http.js';

/**
 * The operations of clients, by name, since a job is sent to another process. Each client has its own key or file to
 * write; all read the same key.
 */
const conversations = {
  ping: http.ping,
  updatefile: http.updateFile,
  getfileinfomap: http.getFileInfoMap,
  putKey: http.putKey,
  getKey: http.getKey,
} satisfies Record<string, (key: string) => Conversation>;

/** An object stands for a PUT of its bytes. */
export type Operation = keyof typeof conversations | { readonly putBase64: string };

/** The conversation of one client, which writes to this key or file. */
export function conversationOf(operation: Operation, key: string): Conversation {
  if (typeof operation === 'object') return http.putBytes(key, Buffer.from(operation.putBase64, 'base64'));
  return conversations[operation](key);
}
