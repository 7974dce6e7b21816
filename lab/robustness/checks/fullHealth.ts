import type { HealthStatus } from '../../../src/protocol/sample.js';

const FULLNESS = /^server \d+ (?:is nearly full|has a full heap)/;

/** Whether `health` has found nothing but that the store is full, which alone makes a cluster degraded. */
export function isHealthyButFull({
  level,
  headline,
  notes,
}: Pick<HealthStatus, 'level' | 'headline' | 'notes'>): boolean {
  if (level !== 'degraded') return level === 'healthy';
  return (
    /\b(\d+) of \1 answer/.test(headline) && notes.length > 0 && notes.every((note) => FULLNESS.test(note))
  );
}
