import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { type AuthorFilter, filterText, isFiltering } from '../../protocol/authors.js';
import { escapedName } from '../../protocol/binaryNames.js';
import { NOUNS } from '../../protocol/records.js';
import type { Scope } from '../../revert/plan.js';
import { useAction } from '../data/hooks.js';
import { focusTitle, Problem, Table } from '../data/parts.js';
import { whole } from '../format.js';
import { writablePath } from '../permissions.js';
import { type RevertRun, runRevert } from './revertRun.js';

const EVERYBODY: AuthorFilter = { by: undefined, byKind: undefined, byNote: undefined };

/** A scope, and the revision before an event. */
export interface Target extends Scope {
  readonly to: number;
  readonly event: string;
  /** Who has caused the event. The plan begins with only this author's changes. */
  readonly author?: AuthorFilter | undefined;
}

/** The plan of a revert, the button that runs it, and then its result. */
export function RevertPanel({
  target,
  show,
}: {
  readonly target: Target;
  readonly show: (next: Target | null) => void;
}): JSX.Element {
  const [scope, setScope] = useState<Scope>({ ...target, ...target.author });
  const [outcome, setOutcome] = useState<RevertRun>();
  const [share, setShare] = useState(0);
  const { isRunning, run } = useAction();
  useEffect(() => {
    let isCurrent = true;
    void runRevert({ ...scope, isDryRun: true, hasPreviews: true, allowsPartial: true }, target.to).then(
      (plan) => isCurrent && setOutcome(plan),
    );
    return () => void (isCurrent = false);
  }, [scope]);
  const replan = (changes: Partial<Scope>): void => {
    setOutcome(undefined);
    setScope({ ...scope, ...changes });
  };
  const { from, hasChanges = false, request } = outcome ?? {};
  const isDone = request?.isDryRun === false;
  const undo = outcome && undoOf(scope, outcome);
  const mayWrite = writablePath(scope.of, scope.name) === scope.name;
  const revert = async (reviewed: number): Promise<void> => {
    const confirmLeaving = (event: Event): void => event.preventDefault();
    addEventListener('beforeunload', confirmLeaving);
    setOutcome(
      await runRevert(
        { ...scope, isDryRun: false, allowsPartial: true, from: reviewed },
        target.to,
        setShare,
      ),
    );
    removeEventListener('beforeunload', confirmLeaving);
    focusTitle();
  };
  return (
    <>
      <p class="event">
        {`Revert to revision ${target.to}, before: `}
        <bdi>{target.event}</bdi>
      </p>
      <Options scope={scope} author={target.author} isLocked={isRunning || isDone} replan={replan} />
      <p class={outcome?.isComplete === false ? 'warning' : 'notice'} role="status">
        {outcome === undefined
          ? 'Planning…'
          : from === undefined
            ? 'Nothing was changed.'
            : `${isDone ? 'Result' : 'Plan'}: ${outcome.summary}.`}
      </p>
      <Problem text={outcome?.problem} />
      {outcome?.warnings.map((text) => (
        <p key={text} class="warning">
          {text}
        </p>
      ))}
      <div class="toolbar">
        {from !== undefined && hasChanges && !isDone && mayWrite && (
          <button
            type="button"
            class="primary"
            aria-disabled={isRunning}
            onClick={() => run('Cannot revert', () => revert(from))}
          >
            Revert
          </button>
        )}
        {undo !== undefined && (
          <button type="button" onClick={() => show(undo)}>
            Undo this revert
          </button>
        )}
        {outcome?.isComplete === false && !isRunning && (
          <button type="button" onClick={() => replan({})}>
            Plan again
          </button>
        )}
        <button type="button" disabled={isRunning} onClick={() => show(null)}>
          Back to the changes
        </button>
        {!mayWrite && <span class="badge">Read-only here</span>}
        {isRunning && <progress value={share} aria-label="Revert" />}
      </div>
      <Table label="Names" columns={['Name', 'Action']} empty={undefined}>
        {outcome?.lines.map(({ action, name, reason }) => (
          <tr key={`${action} ${name}`}>
            <th scope="row">
              <bdi class="name">{escapedName(name)}</bdi>
            </th>
            <td>
              <bdi class={action === 'restore' || action === 'delete' ? 'preview' : undefined}>
                {(action === 'failed' && !isDone ? 'not possible' : action) +
                  (reason === undefined ? '' : `: ${reason}`)}
              </bdi>
            </td>
          </tr>
        ))}
      </Table>
      {outcome !== undefined && outcome.omitted > 0 && (
        <p class="muted">{`and ${whole(outcome.omitted)} more`}</p>
      )}
    </>
  );
}

/** Selects the writes of the revert, and no others. Undefined if the run has written nothing. */
function undoOf(scope: Scope, { written }: RevertRun): Target | undefined {
  const to = written.before;
  if (to === undefined) return undefined;
  const selection = { ...EVERYBODY, author: undefined, onlyRevisions: written };
  return {
    ...scope,
    ...selection,
    deletesNewer: true,
    to,
    event: 'the revert (only its own changes are undone)',
  };
}

function Options({
  scope,
  author,
  isLocked,
  replan,
}: {
  readonly scope: Scope;
  readonly author: AuthorFilter | undefined;
  readonly isLocked: boolean;
  readonly replan: (changes: Partial<Scope>) => void;
}): JSX.Element {
  const { of, name, isPrefix } = scope;
  const checkbox = (
    member: 'isPrefix' | 'deletesNewer' | 'overwritesExpiring',
    label: string,
  ): JSX.Element => (
    <label>
      <input
        type="checkbox"
        checked={scope[member] === true}
        disabled={isLocked}
        onChange={({ currentTarget }) => replan({ [member]: currentTarget.checked })}
      />
      {label}
    </label>
  );
  return (
    <div class="toolbar">
      <label>
        {isPrefix ? `Prefix of ${of}` : `Name of the ${NOUNS[of]}`}
        <input
          type="text"
          value={name}
          placeholder={`all ${of}`}
          autocapitalize="off"
          disabled={isLocked}
          onChange={({ currentTarget }) => replan({ name: currentTarget.value })}
        />
      </label>
      {author !== undefined && (
        <label>
          <input
            type="checkbox"
            checked={isFiltering(scope)}
            disabled={isLocked}
            onChange={({ currentTarget }) => replan(currentTarget.checked ? author : EVERYBODY)}
          />
          <bdi class="author">{`Only the changes of ${filterText(author)}`}</bdi>
        </label>
      )}
      {checkbox('isPrefix', 'Whole prefix')}
      {checkbox('deletesNewer', `Delete newer ${of}`)}
      {of === 'keys' && checkbox('overwritesExpiring', 'Overwrite keys that have become expiring')}
    </div>
  );
}
