import { computed, effect, signal } from '@preact/signals';
import type { JSX } from 'preact';
import { useRef } from 'preact/hooks';
import type { FileBlocks, NamePage, NameRow } from '../server/health/sample.js';
import { whole } from './format.js';
import { request } from './request.js';
import { sample, servers, stream } from './store.js';

const ROW_HEIGHT = 32;
const VIEW_HEIGHT = 416;
/** The number of rows in one request, and the number of extra rows that are rendered above and below the viewport. */
const PART = 100;
const SPARE = 8;
/** A search begins when nothing was typed for this long. */
const TYPING_MS = 200;
/** While the list is visible, it is refreshed at this interval. */
const REFRESH_MS = 3_000;

const kind = signal<NamePage['kind']>('files');
const text = signal('');
const top = signal(0);
const problem = signal<string | null>(null);
/** Whether the list is on the screen. */
const isSeen = signal(false);

/** The current search. It follows the input field after a short delay. */
let search: Pick<NamePage, 'kind'> & { readonly text: string } = { kind: 'files', text: '' };
/** The parts of the search result that have been requested and have not arrived yet. */
const inFlight = new Set<number>();
/** The latest result. It stays visible until the next search has a result, so that the list never goes blank. */
const answer = signal<{
  readonly search: typeof search;
  readonly counts: Pick<NamePage, 'total' | 'matches' | 'isCut'>;
  readonly parts: ReadonlyMap<number, readonly NameRow[]>;
} | null>(null);

/** The index of the last entry that this server has applied: files and keys may have changed with it. */
const applied = computed(
  () => servers.value.find(({ id }) => id === sample.value?.self)?.sample?.lastApplied ?? 0,
);

const firstSeen = computed(() => Math.floor(top.value / ROW_HEIGHT));
const seenParts = computed(() => {
  const from = Math.floor(Math.max(0, firstSeen.value - SPARE) / PART);
  const to = Math.floor((firstSeen.value + VIEW_HEIGHT / ROW_HEIGHT + SPARE) / PART);
  return from === to ? [from] : [from, to];
});

/** Fetches the visible rows, and keeps them up to date. */
export function followNames(): void {
  let typing: ReturnType<typeof setTimeout> | undefined;
  let shownApplied = -1;
  let refreshedAt = 0;
  effect(() => {
    const wanted = { kind: kind.value, text: text.value };
    clearTimeout(typing);
    typing = setTimeout(
      () => {
        search = wanted;
        inFlight.clear();
        if (isSeen.peek()) for (const part of seenParts.peek()) void ask(part);
      },
      wanted.text === '' ? 0 : TYPING_MS,
    );
  });
  effect(() => {
    if (!isSeen.value) return;
    const known = partsOf(search);
    for (const part of seenParts.value) if (!known.has(part)) void ask(part);
  });
  effect(() => {
    const hasChanged = applied.value !== shownApplied && stream.value.kind === 'open';
    // This effect runs for each sample, which also drives the periodic refresh of the list.
    const now = sample.value === null ? 0 : performance.now();
    if (!isSeen.value || !hasChanged || now - refreshedAt < REFRESH_MS) return;
    shownApplied = applied.value;
    refreshedAt = now;
    for (const part of seenParts.peek()) void ask(part);
  });
}

/** The parts of the answer to a search that are known. */
function partsOf(asked: typeof search): ReadonlyMap<number, readonly NameRow[]> {
  const newest = answer.peek();
  return newest?.search === asked ? newest.parts : new Map<number, readonly NameRow[]>();
}

async function ask(part: number): Promise<void> {
  if (inFlight.has(part)) return;
  const asked = search;
  inFlight.add(part);
  const query = new URLSearchParams({
    ...asked,
    offset: String(part * PART),
    limit: String(PART),
  });
  try {
    const reply = await request(`names?${query.toString()}`);
    if (!reply.ok) throw new Error((await reply.text()).trim());
    const page = (await reply.json()) as NamePage;
    if (asked !== search) return;
    problem.value = null;
    const kept = [...partsOf(asked)].filter(([other]) => seenParts.peek().includes(other));
    answer.value = { search: asked, counts: page, parts: new Map([...kept, [part, page.rows]]) };
  } catch (error) {
    if (asked === search) problem.value = error instanceof Error ? error.message : String(error);
  } finally {
    if (asked === search) inFlight.delete(part);
  }
}

/** The files and keys of this server. The server does the searching, and only the visible rows are fetched. */
export function Names(): JSX.Element {
  const scroller = useRef<HTMLDivElement>(null);
  const choose = (chosen: NamePage['kind']): void => {
    kind.value = chosen;
    backToTop(scroller.current);
  };
  return (
    <section class="card names" aria-labelledby="names-title" ref={watchSight}>
      <h2 id="names-title">Files and keys</h2>
      <div class="names-bar">
        <div class="tabs" role="group" aria-label="Which names">
          {(['files', 'keys'] as const).map((each) => (
            <button key={each} type="button" aria-pressed={kind.value === each} onClick={() => choose(each)}>
              {each}
            </button>
          ))}
        </div>
        <input
          type="search"
          placeholder="part of a name"
          aria-label="Part of a name"
          maxLength={200}
          value={text.value}
          onInput={({ currentTarget }) => {
            text.value = currentTarget.value;
            backToTop(scroller.current);
          }}
        />
        <span class="muted" role="status">
          {countText()}
        </span>
      </div>
      <div
        class="rows"
        role="table"
        aria-labelledby="names-title"
        aria-rowcount={answer.value?.counts.matches ?? 0}
        tabIndex={0}
        ref={scroller}
        onScroll={({ currentTarget }) => (top.value = currentTarget.scrollTop)}
      >
        <Rows />
      </div>
      <ChosenFile />
    </section>
  );
}

function Rows(): JSX.Element {
  const matches = answer.value?.counts.matches ?? 0;
  const from = Math.max(0, firstSeen.value - SPARE);
  const to = Math.min(matches, firstSeen.value + Math.ceil(VIEW_HEIGHT / ROW_HEIGHT) + SPARE);
  const shown = Array.from({ length: Math.max(0, to - from) }, (_, offset) => from + offset);
  return (
    <div class="all-rows" role="rowgroup" style={{ height: `${matches * ROW_HEIGHT}px` }}>
      {shown.map((row) => {
        const known = answer.value?.parts.get(Math.floor(row / PART))?.[row % PART];
        return (
          <div
            key={row}
            role="row"
            class="name-row"
            aria-rowindex={row + 1}
            style={{ transform: `translateY(${row * ROW_HEIGHT}px)` }}
          >
            <span role="cell" class="name">
              {known === undefined || answer.value?.search.kind === 'keys' ? (
                (known?.name ?? '...')
              ) : (
                <button type="button" class="plain" onClick={() => void showBlocks(known.name)}>
                  {known.name}
                </button>
              )}
            </span>
            <span role="cell" class="version">
              {versionText(known)}
            </span>
            <span role="cell" class="what">
              {known?.text ?? ''}
            </span>
          </div>
        );
      })}
    </div>
  );
}

function versionText(row: NameRow | undefined): string {
  return row === undefined || row.version === null ? '' : `version ${row.version}`;
}

function countText(): string {
  if (problem.value !== null) return problem.value;
  if (answer.value === null) return '';
  const { total, matches, isCut } = answer.value.counts;
  const self = sample.value === null ? '' : `, as server ${sample.value.self} has them`;
  if (isCut) return `more than ${whole(matches)} match: type more of the name`;
  return matches === total ? `${whole(total)}${self}` : `${whole(matches)} of ${whole(total)} match`;
}

function backToTop(element: HTMLElement | null): void {
  top.value = 0;
  element?.scrollTo({ top: 0 });
}

/** Tracks whether the list is on the screen, so that no rows are fetched while it is not. */
function watchSight(element: HTMLElement | null): (() => void) | undefined {
  if (element === null) return undefined;
  const observer = new IntersectionObserver(([entry]) => (isSeen.value = entry?.isIntersecting === true));
  observer.observe(element);
  return () => observer.disconnect();
}

/** The number of hash characters that are shown, which is enough to tell blocks apart. */
const HASH_SHOWN = 16;

/** The file whose blocks are shown, and their locations: null while the request is in flight. */
const chosen = signal<{ readonly name: string; readonly found: FileBlocks | string | null } | null>(null);

/** Fetches and shows the locations of a file's blocks. */
async function showBlocks(name: string): Promise<void> {
  chosen.value = { name, found: null };
  const found = await request(`blocks?name=${encodeURIComponent(name)}`)
    .then(async (reply) => (reply.ok ? ((await reply.json()) as FileBlocks) : (await reply.text()).trim()))
    .catch((error: unknown) => String(error));
  if (chosen.peek()?.name === name) chosen.value = { name, found };
}

/** The blocks of the chosen file, one line each, with a mark below each server that has it. */
function ChosenFile(): JSX.Element | null {
  if (chosen.value === null) return null;
  const { name, found } = chosen.value;
  return (
    <section class="file-blocks" aria-label={`Blocks of ${name}`}>
      <div class="file-blocks-head">
        <h3>{name}</h3>
        <button type="button" aria-label="Close the blocks" onClick={() => (chosen.value = null)}>
          Close
        </button>
      </div>
      {found === null && <p class="muted">asking the servers ...</p>}
      {typeof found === 'string' && <p class="muted">{found}</p>}
      {found !== null && typeof found !== 'string' && (
        <>
          <p class="muted">{summaryOf(found)}</p>
          {found.blocks.length > 0 && <BlockTable file={found} />}
        </>
      )}
    </section>
  );
}

function BlockTable({ file }: { file: FileBlocks }): JSX.Element {
  const columns = file.isShared ? [] : servers.value.map(({ id }) => id);
  return (
    <div class="block-table" tabIndex={0} role="region" aria-label="Where each block is stored">
      <table>
        <thead>
          <tr>
            <th scope="col">Block</th>
            {file.isShared && <th scope="col">In the store</th>}
            {columns.map((id) => (
              <th key={id} scope="col">
                <span class="hidden">server </span>
                {id}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {file.blocks.map(({ hash, servers: holders }, at) => (
            <tr key={at}>
              <td>
                <a href={`/blocks/${hash}`} download={`${hash}.block`}>
                  {hash.slice(0, HASH_SHOWN)}
                </a>
              </td>
              {file.isShared && <td>{holders.length > 0 ? 'yes' : 'no'}</td>}
              {columns.map((id) => (
                <td key={id}>{markOf(file, holders, id)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function markOf({ silent }: FileBlocks, holders: readonly number[], server: number): JSX.Element | string {
  if (silent.includes(server)) return '?';
  if (!holders.includes(server)) return '';
  return (
    <>
      <span class="copy" aria-hidden="true" />
      <span class="hidden">has it</span>
    </>
  );
}

function summaryOf({ version, count, blocks, silent }: FileBlocks): string {
  const missing = blocks.filter(({ servers: holders }) => holders.length === 0).length;
  const parts = [`version ${version}`, count === 1 ? '1 block' : `${whole(count)} blocks`];
  if (blocks.length < count) parts.push(`the first ${blocks.length} are shown`);
  if (missing > 0) parts.push(`${whole(missing)} on no server that answers`);
  if (silent.length > 0) parts.push(`no answer from ${silent.join(', ')}`);
  return parts.join('; ');
}
