import { Gauge, type Registry } from 'prom-client';
import type { NameSpace } from '../../protocol/records.js';
import { timeOfOldestChange } from '../revisions/store.js';
import type { ServiceState } from '../stateMachine/serviceState.js';

type Gauges<Source extends unknown[]> = readonly (readonly [
  name: string,
  help: string,
  read: (...source: Source) => number,
])[];

const gauges: Gauges<[state: ServiceState]> = [
  [
    'revision',
    'Revision of the applied state',
    ({ revisions }) => (revisions.isEnabled ? revisions.current : 0),
  ],
  ['keys_expiring', 'Keys that have a time to live', ({ keys }) => keys.expiring.size],
  ['leases', 'Leases in the applied state', ({ leases }) => leases.expiring.size],
];

const historyGauges: Gauges<[state: ServiceState, of: NameSpace]> = [
  [
    'history_bytes',
    'Approximate memory used by the history, in bytes',
    (state, of) => state[of].history.bytes,
  ],
  [
    'history_bytes_max',
    'Budget of the history; 0 if no history is kept',
    (state, of) => state[of].history.retention.bytesMax,
  ],
  ['history_changes', 'Changes in the history', (state, of) => state[of].history.size],
  [
    'history_oldest_change_age_seconds',
    'Age of the oldest change in the history; 0 if the history is empty',
    (state, of) => {
      const atMs = timeOfOldestChange(state, of);
      return atMs === undefined ? 0 : Math.max(0, Date.now() - atMs) / 1000;
    },
  ],
];

/**
 * The gauges for revisions, expiry, leases and history.
 * @returns the functions that update them
 */
export function stateGauges(registry: Registry, state: ServiceState): (() => void)[] {
  const registers = [registry];
  return [
    ...gauges.map(([name, help, read]) => {
      const gauge = new Gauge({ name: `surfstore_${name}`, help, registers });
      return () => gauge.set(read(state));
    }),
    ...historyGauges.flatMap(([name, help, read]) => {
      const gauge = new Gauge({ name: `surfstore_${name}`, help, labelNames: ['of'], registers });
      return (['files', 'keys'] as const).map((of) => () => gauge.set({ of }, read(state, of)));
    }),
  ];
}
