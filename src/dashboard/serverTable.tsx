import type { ComponentChildren, JSX } from 'preact';
import { STALE_BACKUP_MS } from '../protocol/backupReport.js';
import { type HealthStatus, PEER_RPC_BUDGET, type ServerView } from '../protocol/sample.js';
import { rate, whole } from './format.js';
import { bytes, duration } from '../util/format.js';
import { Prose } from './prose.js';
import { RoleShape } from './roleShape.js';
import { ServerButtons } from './faults.js';
import { type ShownRole, roleOf, roleShapes, roleWords } from './roles.js';
import { useSteadyUnderPointer } from './steadyUnderPointer.js';
import { hasHooks, leader, sample, servers, stream, health } from './store.js';

const columns = [
  'Server',
  'Role',
  'Term and vote',
  'Last / committed / applied',
  'Lag',
  'Last contact',
  'Peer requests',
  'Data',
  'Version, uptime',
] as const;

/** A table of all servers: log position, last contact, request rate and storage. */
export function ServerTable(): JSX.Element {
  // A fault button changes the height of the health banner, and the next click must not reach another server's button.
  const ref = useSteadyUnderPointer();
  return (
    <section ref={ref} class="card wide" aria-labelledby="table-title">
      <h2 id="table-title">
        <Prose text="State of each server" />
      </h2>
      <div class="table" role="table" aria-labelledby="table-title">
        <div role="row" class="head">
          {columns.map((column) => (
            <span role="columnheader" key={column}>
              <Prose text={column} />
            </span>
          ))}
          {hasHooks.value && <span role="columnheader">Faults</span>}
        </div>
        {servers.value.map((view) => (
          <Row key={view.id} view={view} />
        ))}
      </div>
    </section>
  );
}

function Row({ view }: { readonly view: ServerView }): JSX.Element {
  const role = roleOf(view);
  const { sample: told } = view;
  const isSelf = view.id === sample.value?.self;
  const isOld = role === 'gone';
  return (
    <div role="row" class={isOld ? 'old' : ''}>
      <Cell name={columns[0]}>
        <strong class="server-id">{view.id}</strong>
        {isSelf ? <span class="here">{view.address}, here</span> : <a href={pageOf(view)}>{view.address}</a>}
      </Cell>
      <Cell name={columns[1]}>
        <span class={`role ${role}`}>
          <RoleMark role={role} /> <Prose text={roleWords[role]} />
        </span>
      </Cell>
      <Cell name={columns[2]}>{told === null ? '–' : termText(told)}</Cell>
      <Cell name={columns[3]}>
        {told === null
          ? '–'
          : `${whole(told.lastIndex)} / ${whole(told.commitIndex)} / ${whole(told.lastApplied)}`}
      </Cell>
      <Cell name={columns[4]}>{behindText(view)}</Cell>
      <Cell name={columns[5]}>{contactText(view)}</Cell>
      <Cell name={columns[6]}>
        <Budget perSecond={isOld ? null : (view.rates?.fromPeers ?? null)} />
      </Cell>
      <Cell name={columns[7]}>
        {told === null ? '–' : told.disk === null ? 'in memory' : diskText(told.disk)}
      </Cell>
      <Cell name={columns[8]}>
        {told === null ? '–' : `${told.version}, ${duration(told.uptimeSeconds * 1000)}`}
      </Cell>
      {hasHooks.value && (
        <Cell name="Faults">
          <ServerButtons view={view} />
        </Cell>
      )}
    </div>
  );
}

/** On a narrow screen each cell is on its own line, after the name of its column. */
function Cell({
  name,
  children,
}: {
  readonly name: string;
  readonly children: ComponentChildren;
}): JSX.Element {
  return (
    <span role="cell" data-name={name}>
      <span class="cell-value">{children}</span>
    </span>
  );
}

type Told = NonNullable<ServerView['sample']>;

function termText({ term, votedFor }: Told): JSX.Element {
  return (
    <>
      <span class="unbroken">{`term ${term},`}</span>{' '}
      <span class="unbroken">{votedFor === null ? 'no vote' : `voted for ${votedFor}`}</span>
    </>
  );
}

function behindText({ lag, failure }: ServerView): string {
  if (lag === null || failure !== null) return '–';
  if (lag.entries === 0) return 'none';
  return `${whole(lag.entries)} (${duration(lag.seconds * 1000)})`;
}

/** The time since the leader last heard from a follower or, without a leader, the age of the follower's last sample. */
function contactText({ id, contactMs, ageMs, failure }: ServerView): string {
  if (leader.value?.id === id) return '–';
  if (contactMs !== null) return `${duration(contactMs)} ago`;
  if (failure !== null) return ageMs === null ? 'never' : `${duration(ageMs)} ago`;
  return '–';
}

function diskText({ directory, freeBytes }: NonNullable<Told['disk']>): JSX.Element {
  return (
    <span title={directory}>
      <span class="directory">{directory}</span> {freeBytes === null ? '' : `${bytes(freeBytes)} free`}
    </span>
  );
}

/** The rate of requests from peers, compared with the limit for an idle server. */
function Budget({ perSecond }: { readonly perSecond: number | null }): JSX.Element {
  if (perSecond === null) return <>–</>;
  const words = `${rate(perSecond)} per second; an idle server may receive about ${PEER_RPC_BUDGET}, and each write adds to it`;
  return (
    <span class="budget" title={words}>
      <meter min={0} max={PEER_RPC_BUDGET} value={Math.min(perSecond, PEER_RPC_BUDGET)} aria-label={words} />
      {`${rate(perSecond)}/s`}
    </span>
  );
}

/** The shape by itself, in a line of text. */
function RoleMark({ role }: { readonly role: ShownRole }): JSX.Element {
  return (
    <svg class="mark" viewBox="-12 -12 24 24" width="16" height="16" aria-hidden="true">
      <RoleShape shape={roleShapes[role]} size={8.5} class={`shape ${role}`} />
    </svg>
  );
}

const marks: Readonly<Record<HealthStatus['level'], string>> = {
  healthy: 'M5 12.5 10 17.5 19 7.5',
  degraded: 'M12 6v7.5M12 17.2v.6',
  down: 'M7 7l10 10M17 7 7 17',
  unknown: 'M7 12h.5M11.75 12h.5M16.5 12h.5',
};

/** The first line of the page: the cluster's health status, and what to do next. */
export function HealthBanner({ mayShrink }: { readonly mayShrink: boolean }): JSX.Element {
  const { level, headline, next, notes, warnings, backupAgeMs } = health.value;
  const isSmall =
    mayShrink && level !== 'degraded' && level !== 'down' && notes.length + warnings.length === 0;
  return (
    <section class={`verdict ${level}${isSmall ? ' small' : ''}`} aria-label="Cluster health">
      <div class="verdict-head">
        <svg class="verdict-mark" viewBox="0 0 24 24" width="40" height="40" aria-hidden="true">
          <circle cx="12" cy="12" r="11" />
          <path d={marks[level]} />
        </svg>
        <div>
          <h1 aria-live="polite" id="verdict">
            <Prose text={headline} />
          </h1>
          {next !== null && (
            <p class="next">
              <strong>
                <Prose text="Next:" />
              </strong>{' '}
              <Prose text={`${next}.`} />
            </p>
          )}
          {backupAgeMs !== undefined && backupAgeMs <= STALE_BACKUP_MS && (
            <p class="backup-age">The continuous backup is {Math.round(backupAgeMs / 1000)} s behind.</p>
          )}
          {stream.value.kind === 'lost' && <OtherServers />}
        </div>
      </div>
      {notes.length + warnings.length > 0 && (
        <ul class="notes">
          {notes.map((note) => (
            <li key={note}>
              <Prose text={note} />
            </li>
          ))}
          {warnings.map((warning) => (
            <li key={warning}>
              <strong>
                <Prose text="Warning:" />
              </strong>{' '}
              <Prose text={warning} />
            </li>
          ))}
        </ul>
      )}
    </section>
  );
}

/** The same page on the other servers. */
function OtherServers(): JSX.Element | null {
  const others = servers.value.filter(({ id }) => id !== sample.value?.self);
  if (others.length === 0) return null;
  return (
    <p class="others">
      {others.map((view) => (
        <a key={view.id} href={pageOf(view)}>{`server ${view.id}`}</a>
      ))}
    </p>
  );
}

function pageOf({ address }: ServerView): string {
  return `${location.protocol}//${address}/ui/${location.hash}`;
}
