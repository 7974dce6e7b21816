import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { escapedName, writeQuery } from '../../protocol/binaryNames.js';
import type { Contender, LeaseEntry, LeaseOverview, LockEntry } from '../../server/service/browseTypes.js';
import { hexLease, whole } from '../format.js';
import { duration } from '../../util/format.js';
import { useLive } from './hooks.js';
import { Countdown, FilterField, Problem, StaleWarning, Table } from './parts.js';
import { hrefOf, leaseHref } from './place.js';

const REFRESH_MS = 1_000;

/** The locks with their holders and waiters, and the leases with their keys. */
export function LeasesPage({ initialFilter }: { readonly initialFilter: string }): JSX.Element {
  const [filter, setFilter] = useState(initialFilter);
  const { value, atMs, problem } = useLive<LeaseOverview>(`leases?${writeQuery({ filter })}`, REFRESH_MS);
  return (
    <section class="card data" aria-labelledby="data-title">
      <h2 id="data-title" class="crumbs">
        Leases and locks
      </h2>
      <StaleWarning />
      <div class="toolbar">
        <FilterField label="Filter by prefix or lease" value={filter} onInput={setFilter} />
      </div>
      <Problem text={problem && `Cannot list the leases: ${problem}`} />
      {value?.more === true && (
        <p class="warning">Only the first entries are shown. Use the filter to see others.</p>
      )}
      <h3>Locks, and other keys with a time to live</h3>
      <Table label="Locks" columns={['Name', 'Holder', 'Waiters']} empty={value && 'No lock is held.'}>
        {value?.locks.map((lock) => (
          <LockRow key={lock.contenders[0]?.key} lock={lock} atMs={atMs} />
        ))}
      </Table>
      <h3>Leases</h3>
      <Table label="Leases" columns={['Lease', 'Expires', 'Keys']} empty={value && 'There are no leases.'}>
        {value?.leases.map((lease) => (
          <LeaseRow key={lease.id} lease={lease} atMs={atMs} />
        ))}
      </Table>
    </section>
  );
}

function LockRow({
  lock: { name, contenders, queued },
  atMs,
}: {
  readonly lock: LockEntry;
  readonly atMs: number | undefined;
}): JSX.Element {
  const [holder, ...waiters] = contenders;
  const client = ({ summary, lease, expiresInMs }: Contender): JSX.Element => (
    <>
      {summary !== '' && <bdi class="name">{`${summary} `}</bdi>}
      {lease !== undefined && <a href={leaseHref(lease)}>{`lease ${lease}`}</a>}
      {expiresInMs !== undefined && (
        <span class="muted">
          {' expires '}
          <Countdown expiresInMs={expiresInMs} atMs={atMs} />
        </span>
      )}
    </>
  );
  return (
    <tr>
      <th scope="row">
        <KeyLink name={holder?.key ?? name} text={name} />
        <div class="muted">{queued === undefined ? 'key with a time to live' : 'lock or election'}</div>
      </th>
      <td data-label="Holder">{holder && client(holder)}</td>
      <td data-label="Waiters">
        {waiters.length === 0 && <span class="muted">{queued === undefined ? 'not recorded' : 'none'}</span>}
        {waiters.length > 0 && (
          <ol>
            {waiters.map((each) => (
              <li key={each.key}>{client(each)}</li>
            ))}
          </ol>
        )}
        <More count={(queued ?? 0) - contenders.length} />
      </td>
    </tr>
  );
}

function LeaseRow({
  lease: { id, ttlMs, expiresInMs, keys, keyCount },
  atMs,
}: {
  readonly lease: LeaseEntry;
  readonly atMs: number | undefined;
}): JSX.Element {
  return (
    <tr>
      <th scope="row">
        {id}
        <div class="muted">{`${hexLease(id)} in etcdctl`}</div>
      </th>
      <td data-label="Expires">
        <Countdown expiresInMs={expiresInMs} atMs={atMs} />
        <span class="muted">{` of ${duration(ttlMs)}`}</span>
      </td>
      <td data-label="Keys">
        {keyCount === 0 && <span class="muted">none</span>}
        {keys.map((name) => (
          <div key={name}>
            <KeyLink name={name} text={name} />
          </div>
        ))}
        <More count={keyCount - keys.length} />
      </td>
    </tr>
  );
}

function KeyLink({ name, text }: { readonly name: string; readonly text: string }): JSX.Element {
  return (
    <a class="name" href={hrefOf({ of: 'keys', view: 'name', path: name })}>
      <bdi>{escapedName(text)}</bdi>
    </a>
  );
}

function More({ count }: { readonly count: number }): JSX.Element | null {
  return count > 0 ? <div class="muted">{`and ${whole(count)} more`}</div> : null;
}
