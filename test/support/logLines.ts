/** A line of a server's log. */
interface LogLine {
  readonly level: number;
  readonly msg: string;
  readonly server: number;
  readonly [member: string]: unknown;
}

/** All lines of a log. @throws SyntaxError for a line that is not JSON */
export function logLinesOf(stderr: string): LogLine[] {
  return stderr
    .split('\n')
    .filter((text) => text !== '')
    .map((text) => JSON.parse(text) as LogLine);
}

/** Everything in a log except lines about having or lacking a leader: on a busy machine any election may take long. */
export function apartFromLeaders(stderr: string): LogLine[] {
  return logLinesOf(stderr).filter(
    ({ msg }) =>
      !/^(?:(?:this server|server \d+) leads$|no leader for |no majority: |writes go on: )/.test(msg),
  );
}

/**
 * Like {@link apartFromLeaders}, and also without a peer's timeout and the recovery from it: on a busy machine any
 * response may be late. A peer that is unreachable for another reason is still reported.
 */
export function apartFromDelays(stderr: string): LogLine[] {
  const late = new Set<string>();
  return apartFromLeaders(stderr).filter(({ msg, server, peer, reason }) => {
    const link = JSON.stringify([server, peer]);
    if (msg === 'peer is reachable') return !late.delete(link);
    const isLate = msg === 'peer is unreachable' && String(reason).startsWith('no response within');
    if (isLate) late.add(link);
    return !isLate;
  });
}
