// Encodes commands for the log in their plain form.
import type { Urgency } from '../../../driver/urgency.js';
import { named, NO_SALT, type HashList, type JsonValue, type RequestId } from '../../../protocol/command.js';
import { definitionOf, type Command } from '../commandTable.js';

/** The command as it goes into the log: only its own members, in their order, and the request id last. */
export function commandOf(command: Command, request = command.request): Command {
  const written = definitionOf(command).write(command);
  return request === undefined ? written : Object.assign(written, named(request));
}

/** The driver gets this beside the text, which is opaque to it. */
export function urgencyOf(command: Command): Urgency {
  return definitionOf(command).urgency(command);
}

/** The command as text for the log; equal commands give equal texts. */
export function encodeCommand(command: Command): string {
  return JSON.stringify(command);
}

export function encodeUpdateFile(
  name: string,
  version: number,
  hashList: HashList,
  request?: RequestId,
  epoch?: number,
): string {
  return encodeCommand(commandOf({ type: 'updateFile', name, version, hashList, epoch }, request));
}

export function encodePut(key: string, value: JsonValue, request?: RequestId): string {
  return encodeCommand(commandOf({ type: 'kvPut', key, value }, request));
}

export function encodeAppend(key: string, items: readonly JsonValue[], request?: RequestId): string {
  return encodeCommand(commandOf({ type: 'kvAppend', key, items }, request));
}

export function encodeDelete(key: string, request?: RequestId): string {
  return encodeCommand(commandOf({ type: 'kvDelete', key }, request));
}

/** @param salt as many digits as {@link NO_SALT} has */
export function encodeOpenSession(salt = NO_SALT): string {
  return encodeCommand({ type: 'openSession', salt });
}

export function encodeRaiseEpoch(epoch: number): string {
  return encodeCommand({ type: 'raiseEpoch', epoch });
}
