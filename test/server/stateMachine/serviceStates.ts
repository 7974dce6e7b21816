import { named, sessionIn, type CommandResult, type JsonValue } from '../../../src/protocol/command.js';
import type { ClientChange, Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import type { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import type { SnapshotReader, StateMachine } from '../../../src/driver/stateMachine.js';

/** Applies the texts one after another, each as the next entry, and returns the results. */
export function applyTexts(state: ServiceState, ...texts: readonly string[]): CommandResult[] {
  return texts.map((command) =>
    state.apply({ term: 1, index: state.lastApplied + 1, kind: 'command', command }),
  );
}

/** Applies the commands one after another, and returns the results. */
export function apply(state: ServiceState, ...commands: readonly Command[]): CommandResult[] {
  return applyTexts(state, ...commands.map(encodeCommand));
}

/** All chunks that are left. */
export function allOf(reader: SnapshotReader): string[] {
  const chunks: string[] = [];
  for (let step = reader.next(); step.done !== true; step = reader.next()) chunks.push(step.value);
  return chunks;
}

/** The state machine becomes the snapshot. */
export function install(
  state: Pick<StateMachine<unknown>, 'load'>,
  chunks: readonly string[],
  lastApplied: number,
): void {
  const loader = state.load();
  for (const chunk of chunks) loader.add(chunk);
  loader.install(lastApplied);
}

/** Opens a session, and returns its id. */
export function opened(state: ServiceState): string {
  const [result = 'none'] = apply(state, openSession);
  return sessionIn(result) ?? result;
}

/** The end of the ids that {@link openSession} gives. */
export const SALT = '0000000000';

export const openSession: Command = { type: 'openSession', salt: SALT };

export function put(key: string, value: JsonValue): ClientChange {
  return { type: 'kvPut', key, value };
}

export function append(key: string, ...items: readonly JsonValue[]): ClientChange {
  return { type: 'kvAppend', key, items };
}

export function remove(key: string): ClientChange {
  return { type: 'kvDelete', key };
}

/** As `change`, as a request of a session. */
export function numbered(clientId: string, sequence: number, change: ClientChange): Command {
  return { ...change, ...named({ clientId, sequence }) };
}
