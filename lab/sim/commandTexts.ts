// The texts of common commands, for simulated clients and tests, which have no service to propose them.
import { NO_SALT, type HashList, type JsonValue, type RequestId } from '../../src/protocol/command.js';
import { commandOf, encodeCommand } from '../../src/server/stateMachine/entry/encode.js';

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
