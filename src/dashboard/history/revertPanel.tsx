import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { type AuthorFilter, filterText, isFiltering } from '../../protocol/authors.js';
import { escapedName } from '../../protocol/binaryNames.js';
import { NOUNS } from '../../protocol/records.js';
import type { Scope } from '../../revert/plan.js';
import type { RevisionSet } from '../../revert/revisionSet.js';
import { messageOf } from '../../util/errors.js';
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
  /** The revisions of the event. The plan begins with only these. */
  readonly findRevisions: () => Promise<RevisionSet>;
  /** Who has caused the event. */
  readonly author?: AuthorFilter | undefined;
}

/** What the user has chosen to revert: only the event, or else all changes since it began. */
interface Choice extends Scope {
  readonly isEventOnly: boolean;
}

/** The plan of a revert, the button that runs it, and then its result. */
export function RevertPanel({
  target,
  show,
}: {
  readonly target: Target;
  readonly show: (next: Target | null) => void;
}): JSX.Element {
  const [scope, setScope] = useState<Choice>({ ...target, ...target.author, isEventOnly: true });
  const [outcome, setOutcome] = useState<RevertRun>();
  /** Why the revisions of the event were not found. */
  const [problem, setProblem] = useState<string>();
  const [share, setShare] = useState(0);
  const { isRunning, run } = useAction();
  useEffect(() => {
    let isCurrent = true;
    planChoice(scope, target).then(
      (plan) => isCurrent && setOutcome(plan),
      (error: unknown) => isCurrent && setProblem(`Cannot plan: ${messageOf(error)}`),
    );
    return () => void (isCurrent = false);
  }, [scope]);
  const replan = (changes: Partial<Choice>): void => {
    setProblem(undefined);
    setOutcome(undefined);
    setScope({ ...scope, ...changes });
  };
  const { from, hasChanges = false, request } = outcome ?? {};
  const isDone = request?.isDryRun === false;
  const isIncomplete = problem !== undefined || outcome?.isComplete === false;
  const undo = outcome && undoOf(scope, outcome);
  const mayWrite = writablePath(scope.of, scope.name) === scope.name;
  const revert = async (reviewed: number): Promise<void> => {
    const confirmLeaving = (event: Event): void => event.preventDefault();
    addEventListener('beforeunload', confirmLeaving);
    setOutcome(
      await runRevert(
        {
          ...scope,
          onlyRevisions: request?.onlyRevisions,
          isDryRun: false,
          allowsPartial: true,
          from: reviewed,
        },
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
        {scope.isEventOnly ? 'Undo: ' : `Revert to revision ${target.to}, before: `}
        <bdi>{target.event}</bdi>
      </p>
      <Options scope={scope} author={target.author} isLocked={isRunning || isDone} replan={replan} />
      <p class={isIncomplete ? 'warning' : 'notice'} role="status">
        {(outcome ?? problem) === undefined
          ? 'Planning…'
          : outcome?.from === undefined
            ? 'Nothing was changed.'
            : `${isDone ? 'Result' : 'Plan'}: ${outcome.summary}.`}
      </p>
      <Problem text={problem ?? outcome?.problem} />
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
        {isIncomplete && !isRunning && (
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

async function planChoice(choice: Choice, { to, findRevisions }: Target): Promise<RevertRun> {
  const onlyRevisions = choice.isEventOnly ? await findRevisions() : undefined;
  return runRevert({ ...choice, onlyRevisions, isDryRun: true, hasPreviews: true, allowsPartial: true }, to);
}

/** Selects the writes of the revert, and no others. Undefined if the run has written nothing. */
function undoOf(scope: Scope, { written }: RevertRun): Target | undefined {
  const to = written.before;
  if (to === undefined) return undefined;
  const findRevisions = (): Promise<RevisionSet> => Promise.resolve(written);
  return {
    ...scope,
    ...EVERYBODY,
    author: undefined,
    findRevisions,
    deletesNewer: true,
    to,
    event: 'the revert',
  };
}

function Options({
  scope,
  author,
  isLocked,
  replan,
}: {
  readonly scope: Choice;
  readonly author: AuthorFilter | undefined;
  readonly isLocked: boolean;
  readonly replan: (changes: Partial<Choice>) => void;
}): JSX.Element {
  const { of, name, isPrefix, isEventOnly } = scope;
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
      <label>
        <input
          type="checkbox"
          checked={isEventOnly}
          disabled={isLocked}
          onChange={({ currentTarget: { checked } }) =>
            replan({ ...author, isEventOnly: checked, deletesNewer: checked })
          }
        />
        Only this change
      </label>
      {author !== undefined && !isEventOnly && (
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
      {!isEventOnly && checkbox('deletesNewer', `Delete newer ${of}`)}
      {of === 'keys' && checkbox('overwritesExpiring', 'Overwrite keys that have become expiring')}
    </div>
  );
}
