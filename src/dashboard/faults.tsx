import { useState } from 'preact/hooks';
import type { JSX } from 'preact';
import type { FaultAction, ServerView } from '../protocol/sample.js';
import { serversToHeal } from '../health/healthStatus.js';
import { summarize } from '../health/clusterSummary.js';
import { Chaos } from './chaos.js';
import { request } from './request.js';
import { roleOf } from './roles.js';
import { busy, hasHooks, leader, outcome, servers } from './store.js';

/** Sends one fault action to one server, and shows the outcome. */
async function press(action: FaultAction, id: number): Promise<void> {
  busy.value = new Set([...busy.value, id]);
  try {
    const reply = await request(`servers/${id}/${action}`, { method: 'POST' });
    const text = (await reply.text()).trim();
    outcome.value = { text: reply.ok ? text : `${action} server ${id}: ${text}`, isError: !reply.ok };
  } catch {
    outcome.value = { text: `${action} server ${id}: this server does not answer`, isError: true };
  }
  busy.value = new Set([...busy.value].filter((other) => other !== id));
}

async function pressAll(action: FaultAction, ids: readonly number[]): Promise<void> {
  await Promise.all(ids.map((id) => press(action, id)));
  if (outcome.value?.isError === false)
    outcome.value = {
      text: `${action}: ${ids.length === 1 ? 'server' : 'servers'} ${ids.join(', ')}`,
      isError: false,
    };
}

/** The buttons in a server's row. */
export function ServerButtons({ view }: { readonly view: ServerView }): JSX.Element | null {
  const role = roleOf(view);
  if (role === 'gone' || role === 'unknown') return <span class="muted">–</span>;
  const { id } = view;
  const isBusy = busy.value.has(id);
  const crash: FaultAction = role === 'crashed' ? 'restore' : 'crash';
  const cut: FaultAction = serversToHeal(servers.value).includes(id) ? 'heal' : 'isolate';
  const button = (action: FaultAction): JSX.Element => (
    <button
      type="button"
      class={action === 'crash' || action === 'isolate' ? 'harm' : 'mend'}
      disabled={isBusy}
      aria-label={`${action} server ${id}`}
      onClick={() => void press(action, id)}
    >
      {action}
    </button>
  );
  return (
    <span class="buttons">
      {button(crash)}
      {servers.value.length > 1 && button(cut)}
    </span>
  );
}

/**
 * The faults that affect several servers at once, and the outcome of the last action. They belong above the health
 * banner, whose height changes with each fault.
 */
export function FaultButtons(): JSX.Element | null {
  if (!hasHooks.value) return null;
  const views = servers.value;
  const lead = leader.value;
  const crashed = views.filter((view) => roleOf(view) === 'crashed').map(({ id }) => id);
  const cut = views.filter(({ sample }) => (sample?.unreachableFrom.length ?? 0) > 0).map(({ id }) => id);
  const doomed = majorityToCrash(views, lead?.id ?? null);
  return (
    <section class="fault-buttons" aria-label="Fault buttons">
      <div class="buttons">
        <button
          type="button"
          class="harm"
          disabled={lead === null}
          onClick={() => lead !== null && void press('crash', lead.id)}
        >
          Crash the leader
        </button>
        <ConfirmButton
          label="Crash a majority"
          question={`Crash ${doomed.join(', ')}? Calls will wait`}
          isDisabled={doomed.length === 0}
          onConfirm={() => void pressAll('crash', doomed)}
        />
        <button
          type="button"
          class="mend"
          disabled={crashed.length === 0}
          onClick={() => void pressAll('restore', crashed)}
        >
          Restore all
        </button>
        <button
          type="button"
          class="mend"
          disabled={cut.length === 0}
          onClick={() => void pressAll('heal', cut)}
        >
          Heal all
        </button>
      </div>
      <p class={outcome.value?.isError === true ? 'outcome error' : 'outcome'} role="status">
        {outcome.value?.text ?? ''}
      </p>
    </section>
  );
}

/** Explains the faults, and offers the chaos monkey. */
export function Faults(): JSX.Element | null {
  if (!hasHooks.value) return null;
  return (
    <section class="card faults" aria-labelledby="faults-title">
      <h2 id="faults-title">Fault injection</h2>
      <p class="muted">
        The crash hooks of this cluster are enabled. A crashed server keeps its state until it is restored.
        Isolating a server cuts it off from all its peers.
      </p>
      <Chaos />
    </section>
  );
}

/**
 * The servers to crash so that no majority is left, starting with the leader. Empty if there is no majority already.
 */
function majorityToCrash(views: readonly ServerView[], leaderId: number | null): number[] {
  const running = views.filter((view) => !['learner', 'crashed', 'gone', 'unknown'].includes(roleOf(view)));
  const { majority } = summarize(views);
  const needed = running.length - majority + 1;
  const order = [...running].sort(
    (a, b) => Number(b.id === leaderId) - Number(a.id === leaderId) || a.id - b.id,
  );
  return order.slice(0, Math.max(0, needed)).map(({ id }) => id);
}

/** A button that requires a second press for confirmation. Moving the focus away or pressing Escape cancels it. */
function ConfirmButton({
  label,
  question,
  isDisabled,
  onConfirm,
}: {
  readonly label: string;
  readonly question: string;
  readonly isDisabled: boolean;
  readonly onConfirm: () => void;
}): JSX.Element {
  const [isAsking, setAsking] = useState(false);
  const click = ({ currentTarget }: { readonly currentTarget: HTMLButtonElement }): void => {
    // Safari gives a button no focus when it is clicked.
    currentTarget.focus();
    if (isAsking) onConfirm();
    setAsking(!isAsking);
  };
  return (
    <button
      type="button"
      class={isAsking ? 'harm asking' : 'harm'}
      disabled={isDisabled}
      onClick={click}
      onBlur={() => setAsking(false)}
      onKeyDown={({ key }) => key === 'Escape' && setAsking(false)}
    >
      {isAsking && !isDisabled ? question : label}
    </button>
  );
}
