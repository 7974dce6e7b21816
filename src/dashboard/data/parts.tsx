// Small components that several views of the data browser use.
import type { JSX } from 'preact';
import { type Attribution, authorText } from '../../protocol/authors.js';
import { duration } from '../../util/format.js';
import { sample, health, ownSample, stream, withCluster } from '../store.js';

export function Problem({ text }: { readonly text: string | null | undefined }): JSX.Element | null {
  return text === null || text === undefined ? null : (
    <p class="problem" role="alert">
      {withCluster(text)}
    </p>
  );
}

/** The time until a key expires. @param atMs when `expiresInMs` was read, by `performance.now` */
export function Countdown({
  expiresInMs,
  atMs = 0,
}: {
  readonly expiresInMs: number;
  readonly atMs?: number | undefined;
}): JSX.Element {
  // Reading the sample renders the component again for each new sample.
  const leftMs = expiresInMs - (sample.value === null ? 0 : performance.now() - atMs);
  if (leftMs <= 0) return <>now</>;
  return <>{`in ${leftMs < 60_000 ? `${Math.ceil(leftMs / 1000)} s` : duration(leftMs)}`}</>;
}

export function AuthorCell({ author, note }: Attribution): JSX.Element {
  return (
    <td class="author">
      <bdi>{authorText(author)}</bdi>
      {note !== undefined && (
        <bdi class="muted" title="A note of the client, which is not verified">{` “${note}”`}</bdi>
      )}
    </td>
  );
}

/** Text of any length, which the keyboard can scroll. */
export function TextBox({ label, text }: { readonly label: string; readonly text: string }): JSX.Element {
  return (
    <pre class="text-box" tabIndex={0} role="group" aria-label={label}>
      {text}
    </pre>
  );
}

/** A `ref` that moves the focus to an element when it appears. */
export function focusOnMount(element: HTMLElement | null): void {
  // A `ref` is called before Preact has attached the element's parents.
  queueMicrotask(() => element?.focus());
}

/** For when the focused element disappears. */
export function focusTitle(): void {
  document.getElementById('data-title')?.focus({ preventScroll: true });
}

export function FilterField({
  label,
  value,
  onInput,
}: {
  readonly label: string;
  readonly value: string;
  readonly onInput: (text: string) => void;
}): JSX.Element {
  return (
    <input
      type="search"
      placeholder={label}
      aria-label={label}
      maxLength={1_000}
      autocapitalize="off"
      value={value}
      onInput={({ currentTarget }) => onInput(currentTarget.value)}
    />
  );
}

interface TableProps {
  readonly label: string;
  readonly columns: readonly string[];
  /** Shown instead of a table without rows. */
  readonly empty: string | undefined;
  readonly children: JSX.Element[] | undefined;
}

export function Table({ label, columns, empty, children = [] }: TableProps): JSX.Element | null {
  if (children.length === 0) return empty === undefined ? null : <p class="muted">{empty}</p>;
  return (
    <table class="versions wrapping" aria-label={label}>
      <thead>
        <tr>
          {columns.map((title) => (
            <th key={title} scope="col">
              {title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>{children}</tbody>
    </table>
  );
}

/** The browser reads the state of its own server, which does not advance while that server is cut off. */
export function StaleWarning(): JSX.Element | null {
  const thisServer = ownSample.value;
  // The health banner already reports a lost stream.
  if (thisServer === null || stream.value.kind !== 'open') return null;
  const hasLeader =
    thisServer.role === 'leader'
      ? thisServer.hasQuorum
      : thisServer.role === 'follower' && thisServer.leader !== null;
  const isCurrent = thisServer.lifecycle === 'running' && hasLeader && health.value.level !== 'down';
  return isCurrent ? null : (
    <p class="warning">{`Server ${thisServer.id} is not in contact with a majority. Its data may be out of date, and changes may fail.`}</p>
  );
}
