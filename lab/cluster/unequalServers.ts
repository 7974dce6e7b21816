import { Option } from 'commander';
import { wholeNumbers } from '../kit/flagValues.js';

/** The disk and the link of each server, by its id. A server beyond the end of a list has no delay. */
export interface UnequalServers {
  /** Each sync of the server takes this much longer. */
  readonly disksMs?: readonly number[] | undefined;
  /** The round trip between two servers grows by the larger of their values. */
  readonly linksMs?: readonly number[] | undefined;
}

export const disksOption = new Option(
  '--disks-ms <list>',
  'by server: each of its syncs takes this much longer (needs Linux and gcc)',
).argParser(wholeNumbers);

export const linksOption = new Option(
  '--links-ms <list>',
  'by server: the round trip to it takes this much longer; between two servers, the larger value counts',
).argParser(wholeNumbers);

export function linkRoundTripMs({ linksMs = [] }: UnequalServers, from: number, to: number): number {
  return Math.max(linksMs[from] ?? 0, linksMs[to] ?? 0);
}
