import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { type NamedRecord, type NameSpace, NOUNS } from '../../protocol/records.js';
import { folderOf } from '../../protocol/treeNames.js';
import { readRecord } from './calls.js';
import { Content } from './content.js';
import { draftAt, setDraft, writeDraft, type Draft } from './drafts.js';
import { exists } from './fileContent.js';
import { useAction } from './hooks.js';
import { focusOnMount, focusTitle, Problem } from './parts.js';
import { goTo, hrefOf, type Place } from './place.js';

const formats = { keys: ['text', 'json'], files: ['upload', 'text'] } as const;
const formatNames = { json: 'JSON', text: 'Text', upload: 'Upload' } as const;

/** The form that creates or changes a file or key. It never writes over a revision that the user has not seen. */
export function Editor({ place, draft }: { readonly place: Place; readonly draft: Draft }): JSX.Element {
  const { of } = place;
  const { name, format, conflict, whyNotText, lease } = draft;
  const isNew = place.view === 'new';
  const { isRunning, problem, run } = useAction();
  const [progress, setProgress] = useState<number | null>(null);
  const form = useRef<HTMLFormElement>(null);
  useLayoutEffect(
    () => form.current?.querySelector<HTMLElement>('textarea, input:not([type=radio])')?.focus(),
    [],
  );

  const change = (changes: Partial<Draft>): void =>
    setDraft(place, { ...(draftAt(place) ?? draft), isChanged: true, ...changes });
  const save = (revision: number): void =>
    run('Cannot save', async () => {
      if (isNew) requireNewName(place, name);
      change({ conflict: undefined });
      const outcome = await writeDraft(of, { ...draft, revision }, setProgress).finally(() =>
        setProgress(null),
      );
      if (!outcome.applied) {
        change({ conflict: await readRecord(of, name) });
        return;
      }
      // After this read, the page's server has applied the write, and so shows it.
      await readRecord(of, name).catch(() => undefined);
      setDraft(place, undefined);
      goTo({ of, view: 'name', path: name }, `Saved as revision ${outcome.revision}.`, {
        saved: outcome.revision,
      });
      focusTitle();
    });
  const cancel = (): void => {
    setDraft(place, undefined);
    if (isNew) location.hash = hrefOf({ ...place, view: 'folder' });
    focusTitle();
  };

  return (
    <form
      class="editor"
      ref={form}
      onSubmit={(event) => {
        event.preventDefault();
        save(draft.revision);
      }}
    >
      {conflict !== undefined && (
        <Conflict
          key={conflict.revision}
          of={of}
          record={conflict}
          isNew={isNew}
          overwrite={() => save(conflict.revision)}
        />
      )}
      {isNew && (
        <label class="field">
          Name
          <input
            type="text"
            class="name"
            autocapitalize="off"
            spellcheck={false}
            placeholder="folder/name"
            readOnly={isRunning}
            value={name}
            onInput={({ currentTarget }) => change({ name: currentTarget.value, conflict: undefined })}
          />
        </label>
      )}
      {whyNotText !== undefined ? (
        <p class="warning">{`This file can be replaced, but not edited: ${whyNotText}.`}</p>
      ) : (
        <div class="toolbar" role="radiogroup" aria-label="Format">
          {formats[of].map((each) => (
            <label key={each}>
              <input
                type="radio"
                name="format"
                checked={format === each}
                onChange={() => change({ format: each })}
              />
              {formatNames[each]}
            </label>
          ))}
        </div>
      )}
      {format === 'upload' ? (
        <label class="field">
          File to upload
          <input
            type="file"
            onChange={({ currentTarget }) => {
              const upload = currentTarget.files?.[0];
              const folder = folderOf(name);
              const isAutomatic = isNew && [folder, folder + (draft.upload?.name ?? '')].includes(name);
              change({ upload, name: isAutomatic ? folder + (upload?.name ?? '') : name });
            }}
            ref={(input) => showUpload(input, draft.upload)}
          />
        </label>
      ) : (
        <label class="field">
          {of === 'keys' ? 'Value' : 'Content'}
          <textarea
            rows={10}
            autocapitalize="off"
            spellcheck={false}
            placeholder={format === 'json' ? '["cat", "dog"]' : ''}
            readOnly={isRunning}
            value={draft.text}
            onInput={({ currentTarget }) => change({ text: currentTarget.value })}
          />
        </label>
      )}
      {format === 'text' && draft.hasCrlf === true && (
        <p class="muted">Lines are saved with CRLF, as before.</p>
      )}
      {format === 'text' && draft.hasBom === true && <p class="muted">The byte order mark is kept.</p>}
      {lease !== undefined && <p class="muted">{`The key stays attached to lease ${lease}.`}</p>}
      {of === 'keys' && lease === undefined && (
        <label class="field ttl">
          Time to live, in seconds
          <input
            type="text"
            inputMode="decimal"
            placeholder="never expires"
            readOnly={isRunning}
            value={draft.ttl}
            onInput={({ currentTarget }) => change({ ttl: currentTarget.value })}
          />
        </label>
      )}
      <Problem text={problem} />
      <div class="toolbar">
        <button type="submit" class="primary" aria-disabled={isRunning}>
          {isRunning ? 'Saving…' : 'Save'}
        </button>
        <button type="button" aria-disabled={isRunning} onClick={() => !isRunning && cancel()}>
          Cancel
        </button>
        {progress !== null && <progress value={progress} aria-label="Upload" />}
      </div>
    </form>
  );
}

/** A key may have any name, but that of its folder is only the form's default. A file must fit into a synced folder. */
function requireNewName({ of, path }: Place, name: string): void {
  if (name === '' || (name.endsWith('/') && (of === 'files' || name === path)))
    throw new Error('enter a name, such as folder/name');
  if (of === 'files' && name.split('/').some((part) => ['', '.', '..'].includes(part)))
    throw new Error('no part of the name may be empty, "." or ".."; enter a name such as folder/name');
}

/** Puts the draft's file back into an input that was created anew. */
function showUpload(input: HTMLInputElement | null, upload: File | undefined): void {
  if (upload === undefined || input?.files?.length !== 0) return;
  const transfer = new DataTransfer();
  transfer.items.add(upload);
  input.files = transfer.files;
}

function Conflict({
  of,
  record,
  isNew,
  overwrite,
}: {
  readonly of: NameSpace;
  readonly record: NamedRecord;
  readonly isNew: boolean;
  readonly overwrite: () => void;
}): JSX.Element {
  const noun = NOUNS[of];
  const changed = isNew
    ? `A ${noun} with this name already exists`
    : `This ${noun} has changed since you began to edit it`;
  return (
    <div class="conflict" role="group" aria-label="Conflict">
      <p role="alert" tabIndex={-1} ref={focusOnMount}>
        <strong>Not saved.</strong> {exists(record) ? changed : `This ${noun} no longer exists`}. Your edit is
        still in the form below.
        {exists(record) && ` Revision ${record.revision} contains:`}
      </p>
      {exists(record) && <Content of={of} record={record} />}
      <button type="button" class="harm" onClick={overwrite}>
        {exists(record) ? `Overwrite revision ${record.revision}` : `Create the ${noun} again`}
      </button>
    </div>
  );
}
