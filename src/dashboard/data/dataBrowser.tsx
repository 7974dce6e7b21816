import type { JSX } from 'preact';
import { useEffect, useLayoutEffect } from 'preact/hooks';
import { escapedName } from '../../protocol/binaryNames.js';
import { NOUNS } from '../../protocol/records.js';
import { folderOf } from '../../protocol/treeNames.js';
import { isLimited, loadPermissions, permissions, writablePath } from '../permissions.js';
import { stream } from '../store.js';
import { draftAt, emptyDraft } from './drafts.js';
import { Editor } from './editor.js';
import { FolderView } from './folderView.js';
import { useAction } from './hooks.js';
import { focusTitle, StaleWarning, Problem } from './parts.js';
import { type Deletion, hrefOf, notice, type Place, goTo } from './place.js';
import { RecordView } from './recordView.js';
import { restoreName } from './reverts.js';

const titles = { files: 'Files', keys: 'Keys' } as const;

/** The page for files and keys. A folder, a record and the editor replace each other, so each begins at the top. */
export function DataBrowser({ place }: { readonly place: Place }): JSX.Element {
  const { of, view, path } = place;
  const href = hrefOf(place);
  const writable = writablePath(of, path);
  const mayWrite = permissions.value && (view === 'folder' ? writable !== undefined : writable === path);
  useEffect(() => void loadPermissions(), [stream.value.kind, isLimited.value && href]);
  const { text, deleted } = notice.value?.href === href ? notice.value : {};
  const undoing = useAction();
  const draft = draftAt(place) ?? (view === 'new' ? emptyDraft(of, path) : undefined);
  useLayoutEffect(() => {
    scrollTo(0, 0);
    if (draft === undefined) focusTitle();
  }, [href]);
  return (
    <section class="card data" aria-labelledby="data-title">
      <div class="data-head">
        <Breadcrumbs place={place} />
        {mayWrite === false && (
          <span class="badge">
            {permissions.value?.grants === undefined ? 'Read-only token' : 'Read-only here'}
          </span>
        )}
        {mayWrite === true && view === 'folder' && (
          <a
            class="button primary"
            href={hrefOf({ of, view: 'new', path: writable ?? path })}
          >{`New ${NOUNS[of]}`}</a>
        )}
      </div>
      <p class="notice" role="status">
        {text}
        {deleted !== undefined && (
          <button
            type="button"
            aria-disabled={undoing.isRunning}
            onClick={() => undoing.run('Cannot undo', () => undelete(deleted))}
          >
            Undo
          </button>
        )}
      </p>
      <Problem text={deleted && undoing.problem} />
      <StaleWarning />
      {view === 'folder' && <FolderView key={href} place={place} />}
      {view === 'name' && draft === undefined && (
        <RecordView key={href} place={place} mayWrite={mayWrite === true} />
      )}
      {draft !== undefined && mayWrite === true && (
        <Editor key={`edit ${href}`} place={place} draft={draft} />
      )}
    </section>
  );
}

async function undelete({ place, revision }: Deletion): Promise<void> {
  await restoreName(place, revision - 1, revision);
  goTo(place, `Restored ${escapedName(place.path)}.`);
}

function Breadcrumbs({ place: { of, view, path } }: { readonly place: Place }): JSX.Element {
  const folder = folderOf(path);
  const folders = ['', ...Array.from(folder.matchAll(/\//g), ({ index }) => folder.slice(0, index + 1))];
  return (
    <h2 id="data-title" class="crumbs" tabIndex={-1}>
      {folders.map((each, at) => {
        const text = at === 0 ? titles[of] : escapedName(each.slice(folders[at - 1]?.length));
        const isHere = view === 'folder' && each === folder;
        return (
          <bdi key={each} class={at === 0 ? 'root' : 'name'}>
            {isHere ? text : <a href={hrefOf({ of, view: 'folder', path: each })}>{text}</a>}
          </bdi>
        );
      })}
      {view === 'name' && <bdi class="name">{escapedName(path.slice(folder.length))}</bdi>}
      {view === 'new' && <span>{` New ${NOUNS[of]}`}</span>}
    </h2>
  );
}
