/**
 * Whether a command is admitted even at the limit of waiting calls. Otherwise a client's own burst of writes could cost
 * it its locks. Renewals cannot pile up, because each server has only one batch of them in flight.
 * A command without ids renews nothing, and any reader can cause one.
 */
export function isUrgent(command: string): boolean {
  return command.startsWith('{"type":"renewLeases","ids":["');
}
