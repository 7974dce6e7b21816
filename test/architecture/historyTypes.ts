// Never run. history.test.ts compiles this file, which fails if one of the forbidden lines is accepted.
import type { CommandTarget } from '../../src/server/stateMachine/definition.js';
import { historyOf } from '../../src/server/stateMachine/history.js';
import type { ServiceState } from '../../src/server/stateMachine/serviceState.js';

declare const command: CommandTarget;
declare const state: ServiceState;
declare function read(...members: unknown[]): void;

read(command.keys.history.retention, command.files.history.at('name', 1));
// @ts-expect-error A command cannot see what is in memory.
read(command.keys.history.inMemoryAfter);
// @ts-expect-error A command cannot see what is retained.
read(command.files.history.retainedAt);
// @ts-expect-error A command cannot see the memory of a history.
read(command.keys.history.footprint);
// @ts-expect-error A command cannot reach the changes through the files.
read(command.files.viewWithHistory);
// @ts-expect-error A command cannot reach the changes through the keys.
read(command.keys.pastRecords);
// @ts-expect-error A command cannot obtain the whole history of files.
historyOf(command.files);
// @ts-expect-error A command cannot obtain the whole history of keys.
historyOf(command.keys);

read(state.keys.history.footprint, historyOf(state.keys).inMemoryAfter);
// @ts-expect-error The summary has no changes.
read(state.files.history.changesFrom);
// @ts-expect-error The summary cannot alter the history.
read(state.keys.history.compact);
// @ts-expect-error The files keep their history private.
read(state.files.past);
// @ts-expect-error The keys keep their history private.
read(state.keys.past);
// @ts-expect-error Only commands get the replicated part.
read(state.commandTarget);
