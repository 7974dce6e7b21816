import type { Settings } from '../../flags.js';
import { generateJson, REAL_VALUES } from '../../values.js';

export interface Case {
  readonly name: string;
  readonly call: string;
  /** For `watch`, the number of watchers. */
  readonly clients: number;
  readonly value: Buffer;
  /** Whether these are the first calls of a new cluster. */
  readonly isCold: boolean;
}

export type CaseOptions = Settings<never, 'cases' | 'values' | 'cold' | 'roundTripMs'>;

/** The kinds of `go/calls.go`. */
const CALLS =
  `put put-previous put-leased put-delete batch batch-delete txn range serializable range-past list list-keys
  count mixed grant-revoke keep-alive time-to-live mutex watch watch-past members`.split(/\s+/);
const SMALL_AND_LARGE = CALLS.flatMap((call) => [`${call}:1:200`, `${call}:16:4000`]);
const COLD = CALLS.map((call) => `${call}:1:200:cold`);
const WITH_LATENCY = ['put:16:1000', 'range:16:1000', 'put:1:1000', 'range:1:1000', 'put:16:100000'];

export function casesOf({ cases, values, cold, roundTripMs }: CaseOptions): readonly Case[] {
  if (cases !== undefined) return cases.flatMap((list) => list.split(',')).map(parseCase);
  if (cold === true) return COLD.map(parseCase);
  if (values === true)
    return REAL_VALUES.flatMap(({ name, bytes }) =>
      ['put', 'range'].map((call) => ({
        ...parseCase(`${call}:16:0`),
        name: `${call}, ${name}`,
        value: bytes,
      })),
    );
  return (roundTripMs === undefined ? ['put:1:200:cold', ...SMALL_AND_LARGE] : WITH_LATENCY).map(parseCase);
}

function parseCase(name: string): Case {
  const [, call = '', clients, bytes, cold] = /^([a-z-]+):([1-9]\d*):(\d+)(:cold)?$/.exec(name) ?? [];
  if (!CALLS.includes(call))
    throw new Error(
      `"${name}" is not a case; write CALL:CLIENTS:BYTES[:cold], such as put:16:850. The calls are ${CALLS.join(', ')}`,
    );
  return {
    name,
    call,
    clients: Number(clients),
    value: generateJson(Number(bytes)),
    isCold: cold !== undefined,
  };
}
