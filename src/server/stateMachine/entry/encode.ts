// Encodes commands for the log in their plain form.
import type { Urgency } from '../../../driver/urgency.js';
import { named } from '../../../protocol/command.js';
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
