// Small components that several views of the data browser use.
import type { JSX } from 'preact';
import { duration } from '../format.js';
import { sample } from '../store.js';

export function Problem({ text }: { readonly text: string | null | undefined }): JSX.Element | null {
  return text === null || text === undefined ? null : (
    <p class="problem" role="alert">
      {text}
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
