import type { JSX } from 'preact';
import { bugs } from '../../sim/bugs.js';
import { Prose } from '../../../src/dashboard/prose.js';
import { storiesDone } from '../model/address.js';
import { Button, FilmButtons, settings } from './controls.js';
import { saveFigure } from './figure.js';
import { FREE_PLAY, type PageModel } from '../model/model.js';
import { stories } from '../lessons/stories.js';
import type { Quiz, StoryStep } from '../lessons/storyParts.js';
import type { StoryRun } from '../lessons/storyRun.js';
import { challenge, tour } from '../lessons/tour.js';

interface StoryProps {
  readonly model: PageModel;
  readonly run: StoryRun;
}

/** The three sentences to take home from the tour. */
const lessons = [
  'A server leads because a majority voted for it in its term.',
  'An entry is committed once the leader who wrote it knows that a majority has stored it.',
  'Two leaders do no harm: the one of the older term gets no majority, so it commits nothing.',
];

/** Where to begin, in free play. */
export function Invitation({ model }: { model: PageModel }): JSX.Element | null {
  const { history, story, topic, setup } = model;
  if (history?.actions.length !== 0 || (story ?? topic ?? setup.start) !== undefined) return null;
  return (
    <section class="card guide" aria-label="Where to begin">
      <h2>Free play</h2>
      <p>
        <Prose text="Press Play. Click a server, a link or a message to do something to it. Try to stop the leader." />
      </p>
    </section>
  );
}

/** A guided story: its question first, then its steps, which the page ticks off by itself. */
export function StoryPanel({ model }: { model: PageModel }): JSX.Element | null {
  const run = model.story;
  if (run === undefined) return null;
  const { story, step, done } = run;
  const { prediction, steps } = story;
  const isAsking = run.guess === null && prediction !== undefined;
  return (
    <section class={`card guide story ${story.id}`} aria-label="Story">
      <div class="title">
        <h2>
          <Prose text={story.title} />
        </h2>
        {!isAsking && steps.length > 1 && (
          <span class="progress quiet">
            {run.isEnded ? 'All steps are done' : `Step ${done + 1} of ${steps.length}`}
          </span>
        )}
      </div>
      {story.about !== undefined && done === 0 && (
        <p class="about">
          <Prose text={story.about} />
        </p>
      )}
      {isAsking ? (
        <Question
          quiz={prediction}
          lead="Guess first:"
          answer={null}
          choose={(guess) => model.guess(guess)}
        />
      ) : step === undefined ? (
        <Ending model={model} run={run} answer={run.answer} />
      ) : story === challenge ? (
        <Challenge model={model} />
      ) : (
        <Step model={model} run={run} step={step} />
      )}
    </section>
  );
}

function labelOf({ isTouring, setback }: PageModel, { isWaiting }: StoryRun, step: StoryStep): string {
  if ('figure' in step) return `Save ${step.figure}`;
  if (setback !== undefined) return 'Go back and try again';
  if (!isTouring) return 'Show me this step';
  return isWaiting ? `▶ ${step.text}` : 'Do it for me';
}

function Step({ model, run, step }: StoryProps & { step: StoryStep }): JSX.Element {
  const { heading, idea } = 'figure' in step ? {} : step;
  const { isTouring, setback } = model;
  // A screen of the tour that only needs time has its task on the button.
  const isOnButton = isTouring && run.isWaiting;
  return (
    <>
      <div aria-live="polite" class="words">
        {heading !== undefined && idea !== undefined && (
          <>
            <h3>
              <Prose text={heading} />
            </h3>
            <p class="idea">
              <Prose text={idea} />
            </p>
          </>
        )}
        {isOnButton || (
          <p class="due question">
            <Prose text={isTouring && model.film !== undefined ? 'Now watch.' : step.text} />
          </p>
        )}
        {setback !== undefined && (
          <p class="broken-text">
            <Prose text={setback} />
          </p>
        )}
      </div>
      <div class="buttons">
        <FilmButtons
          model={model}
          label={labelOf(model, run, step)}
          primary={isOnButton || !isTouring}
          press={() => {
            if ('figure' in step) void saveFigure(model, step.figure).then(() => model.figureSaved());
            else if (setback === undefined) model.showStep();
            else model.retryStep();
          }}
        />
        {'figure' in step && <Button label="Skip it" press={() => model.figureSaved()} />}
        {isTouring && model.film === undefined && (
          <button
            class="plain aside"
            onClick={() => (run.done === 0 ? model.open(FREE_PLAY) : model.previousStep())}
          >
            <Prose text={run.done === 0 ? 'I know Raft: free play' : 'Previous screen'} />
          </button>
        )}
      </div>
    </>
  );
}

/** A run changes in place, so the answer is passed by itself: only a new property draws this anew. */
function Ending({ model, run, answer }: StoryProps & { answer: number | null }): JSX.Element {
  const { story, guess } = run;
  const { prediction, check } = story;
  // The task may give the answer to the check away.
  const isChecked = check === undefined || answer === check.right;
  const all = [tour, ...stories, challenge];
  const next = all
    .slice(all.findIndex(({ id }) => id === story.id) + 1)
    .find(({ id }) => !storiesDone.value.includes(id));
  return (
    <>
      <div role="status" class="words">
        {prediction !== undefined && <PredictionResult prediction={prediction} guess={guess} />}
        {isChecked && (
          <p class={story === challenge ? 'question' : 'about'}>
            <Prose text={story.task} />
          </p>
        )}
        {story.id === tour.id && (
          <ol>
            {lessons.map((lesson) => (
              <li key={lesson}>
                <Prose text={lesson} />
              </li>
            ))}
          </ol>
        )}
      </div>
      {check !== undefined && (
        <Question quiz={check} lead="" answer={answer} choose={(index) => model.answer(index)} />
      )}
      {isChecked && (
        <div class="buttons">
          {next !== undefined && (
            <Button
              label={story.id === tour.id ? 'Next: exercises with five servers' : `Next: ${next.title}`}
              primary
              press={() => model.tell(next)}
            />
          )}
          <Button label="All stories" press={() => (settings.openDialog.value = 'Stories')} />
        </div>
      )}
    </>
  );
}

function PredictionResult({
  prediction: { question, answers, right },
  guess,
}: {
  prediction: Quiz;
  guess: number | null;
}): JSX.Element {
  const guessed = answers[guess ?? -1];
  const happened = `“${answers[right] ?? ''}”.`;
  const miss = guessed === undefined ? '' : `You expected “${guessed}”. `;
  return (
    <p>
      <Prose text={question} />{' '}
      <b class={`prediction-result ${guess === right ? 'holds' : ''}`}>
        <Prose
          text={guess === right ? `✓ As you expected: ${happened}` : `${miss}What happened: ${happened}`}
        />
      </b>
    </p>
  );
}

/** A wrong answer can be corrected. */
function Question(props: {
  quiz: Quiz;
  lead: string;
  answer: number | null;
  choose: (answer: number) => void;
}): JSX.Element {
  const {
    quiz: { question, answers, right },
    lead,
    answer,
    choose,
  } = props;
  return (
    <div class="check words" role="group" aria-label="Question">
      <p class="question">
        <Prose text={`${lead} ${question}`} />
      </p>
      <div class="buttons">
        {answers.map((text, index) => (
          <button
            key={text}
            class={answer !== index ? '' : index === right ? 'holds' : 'broken'}
            onClick={() => choose(index)}
          >
            {answer === index && (index === right ? '✓ ' : '✗ ')}
            <Prose text={text} />
          </button>
        ))}
        <span role="status">
          {answer === null ? '' : answer === right ? 'Right.' : 'No. Look at the run once more.'}
        </span>
      </div>
    </div>
  );
}

function Challenge({ model }: { model: PageModel }): JSX.Element {
  const { bug } = model.setup;
  const { violation } = model.world;
  const hint =
    bug === undefined
      ? 'Stop servers, cut links, drop and delay messages: anything goes. When you give up, take one rule out.'
      : violation === undefined
        ? (bugs.find(({ id }) => id === bug)?.text ?? '')
        : 'A rule is broken, but no two servers have committed different entries: the server was halted first. Try a bug that lets a follower keep a stale entry.';
  return (
    <>
      <p class="question">
        <Prose text={challenge.steps[0]?.text ?? ''} />
      </p>
      <p role="status">
        <Prose text={hint} />
      </p>
      <select
        aria-label="Bug"
        value={bug ?? ''}
        onChange={({ currentTarget: { value } }) => model.tell(challenge, value === '' ? undefined : value)}
      >
        <option value="">Correct servers</option>
        {bugs.map(({ id, title }) => (
          <option key={id} value={id}>
            {title}
          </option>
        ))}
      </select>
    </>
  );
}
