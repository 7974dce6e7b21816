import { signal } from '@preact/signals';
import type { JSX } from 'preact';
import type { ChaosCheck, ChaosSample, ChaosScenario } from '../protocol/sample.js';
import { request } from './request.js';
import { sample } from './store.js';

const durations = [15, 30, 60, 120, 300] as const;
const USUAL_SECONDS = 30;

/** The scenarios, or null until the user has asked for them. */
const scenarios = signal<readonly ChaosScenario[] | null>(null);
const chosen = signal('random');
const seconds = signal<number>(USUAL_SECONDS);
const isOpen = signal(false);
/** Why the last button press was refused. */
const refusal = signal('');

async function load(): Promise<void> {
  if (scenarios.value !== null) return;
  const reply = await request('chaos');
  if (reply.ok) scenarios.value = (await reply.json()) as ChaosScenario[];
}

async function post(path: string): Promise<void> {
  refusal.value = '';
  try {
    const reply = await request(path, { method: 'POST' });
    if (!reply.ok) refusal.value = (await reply.text()).trim();
  } catch {
    refusal.value = 'this server does not answer';
  }
}

/** Runs a chaos monkey scenario against this cluster. The rest of the page shows its effects. */
export function Chaos(): JSX.Element {
  const run = sample.value?.chaos ?? null;
  const isRunning = run !== null && run.state !== 'ended';
  const shows = scenarios.value?.find(({ name }) => name === chosen.value);
  return (
    <details
      class="chaos"
      open={isOpen.value || isRunning}
      onToggle={({ currentTarget }) => {
        isOpen.value = currentTarget.open;
        void load();
      }}
    >
      <summary>Run the chaos monkey</summary>
      <p class="muted">
        Clients write files of their own while a scenario crashes and cuts off servers. At its end all faults
        are healed, and the client history is checked.
      </p>
      <div class="buttons">
        <label>
          Scenario{' '}
          <select
            value={chosen.value}
            disabled={isRunning}
            onChange={({ currentTarget }) => (chosen.value = currentTarget.value)}
          >
            {(scenarios.value ?? []).map(({ name, needs }) => (
              <option value={name}>{`${name} (${needs})`}</option>
            ))}
          </select>
        </label>
        <label>
          Seconds{' '}
          <select
            value={seconds.value}
            disabled={isRunning}
            onChange={({ currentTarget }) => (seconds.value = Number(currentTarget.value))}
          >
            {durations.map((duration) => (
              <option value={duration}>{duration}</option>
            ))}
          </select>
        </label>
        <button
          type="button"
          class="harm"
          disabled={isRunning || scenarios.value === null}
          onClick={() => void post(`chaos/${chosen.value}?seconds=${seconds.value}`)}
        >
          Start
        </button>
        <button
          type="button"
          class="mend"
          disabled={run?.state !== 'running'}
          onClick={() => void post('chaos/stop')}
        >
          Stop
        </button>
      </div>
      {shows !== undefined && !isRunning && <p class="muted">{shows.shows}</p>}
      <p class="outcome" role="status">
        {refusal.value || (run !== null && statusOf(run))}
        {run?.state === 'ended' && run.outcome !== 'not run' && (
          <>
            {' '}
            <a href="chaos.html" target="_blank">
              The report
            </a>
            , and{' '}
            <a href="replay.html" target="_blank">
              the run to watch
            </a>
          </>
        )}
      </p>
      {run !== null && run.checks.length > 0 && <Checks checks={run.checks} />}
    </details>
  );
}

const signs = { fail: '✗ FAIL', unknown: '? UNKNOWN', pass: '✓ PASS' } as const;

/** Lists failed checks first, with their reasons. The full report has the figures of the checks that passed. */
function Checks({ checks }: { readonly checks: readonly ChaosCheck[] }): JSX.Element {
  const of = (wanted: ChaosCheck['verdict']): ChaosCheck[] =>
    checks.filter(({ verdict }) => verdict === wanted);
  return (
    <ul class="checks">
      {[...of('fail'), ...of('unknown'), ...of('pass')].map(({ name, verdict, exercised, summary }) => (
        <li key={name} class={exercised === false ? 'muted' : verdict} title={summary}>
          <strong>{exercised === false ? '– NOT EXERCISED' : signs[verdict]}</strong> {name}
          {verdict !== 'pass' && <p class="muted">{summary}</p>}
        </li>
      ))}
    </ul>
  );
}

function statusOf({ scenario, state, outcome, line }: ChaosSample): string {
  switch (state) {
    case 'running':
      return `${scenario}: ${line === '' ? 'begins' : line}`;
    case 'stopping':
      return `${scenario}: is stopping, healing its faults, and checking the history`;
    case 'ended':
      return `${scenario}: ${outcome === 'not run' ? `did not run. ${line}` : `${outcome ?? ''}.`}`;
  }
}
