// The flag `opens` of a request id, which ends the text of a command that has no author.

/** Matches the end of a command whose request opens its session. `OPENING_CHARS_MAX` bounds the match's length. */
const OPENING = /,"opens":(true|\d+)\}\}$/;
export const OPENING_CHARS_MAX = 64;

/** The text of a command with `opens` removed. */
export function withoutOpening(command: string): string {
  return command.replace(OPENING, '}}');
}
