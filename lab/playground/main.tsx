import { render, type JSX } from 'preact';
import { guardAgainstDoubleClicks } from '../../src/dashboard/doubleClicks.js';
import { Prose } from '../../src/dashboard/prose.js';
import { Address } from './model/address.js';
import { BugPanel, Comparison, isCompared } from './views/bugPanel.js';
import { Clients } from './views/clients.js';
import { settings, Transport } from './views/controls.js';
import { Departures } from './views/departures.js';
import { StartMenu } from './views/startMenu.js';
import { onKey } from './views/keys.js';
import { Legend } from './views/legend.js';
import { Menu } from './views/menu.js';
import { PageModel } from './model/model.js';
import { closeWhy, Events, Lights, LogsPanel, Narration } from './views/panels.js';
import { Ring } from './views/ring.js';
import { ReplayPanel, RunPanel, StartPanel } from './views/runPanel.js';
import { Invitation, StoryPanel } from './views/storyPanel.js';
import { Forks, Timeline } from './views/timeline.js';
import { healthOf } from './model/health.js';
import type { Scene } from './model/view.js';

const model = new PageModel((draw) => requestAnimationFrame(draw));
const address = new Address(model, document.getElementById('replay')?.textContent ?? undefined);

function Page(): JSX.Element {
  const { world, line, highlighted, isTouring, setup, replay } = model;
  const isPresenting = settings.isPresenting.value;
  const isBare = isTouring || isPresenting;
  const compares = isCompared(model);
  // The properties are shown only where one can be violated: with a bug, and in a run of the simulator.
  const hasLights =
    !compares && replay === undefined && (setup.bug ?? model.run ?? world.violation) !== undefined;
  return (
    <div class={`page ${isPresenting ? 'presenting' : ''} ${isTouring ? 'touring' : ''}`}>
      <header>
        <h1>Raft, seen</h1>
        {isTouring || <HealthLine world={world} />}
        <StartMenu model={model} />
      </header>
      <main>
        <div class="picture">
          <div class="stage">
            <Ring model={model} line={highlighted} />
          </div>
          <Legend model={model} hasHighlight={highlighted !== undefined} />
          <Narration model={model} line={line} />
        </div>
        <div class="side" role="region" aria-label="About the run" tabIndex={0}>
          <StartPanel model={model} />
          <RunPanel model={model} />
          <ReplayPanel model={model} />
          <Invitation model={model} />
          <StoryPanel model={model} />
          <BugPanel model={model} />
          <Menu model={model} />
          {hasLights && <Lights model={model} />}
          <Timeline model={model} />
          {compares ? <Comparison model={model} /> : <LogsPanel model={model} line={highlighted} />}
          {compares || <Clients model={model} />}
          {isBare || model.isRecorded || <Departures mode={setup.mode} />}
          {isBare || <Events model={model} />}
          {isBare || <Forks model={model} />}
        </div>
      </main>
      <footer>
        <p class="notice" role="status">
          {model.notice.value}
        </p>
        {isTouring || <Transport model={model} share={() => void address.share()} />}
      </footer>
    </div>
  );
}

function HealthLine({ world }: { world: Scene }): JSX.Element {
  const { word, text } =
    world.violation === undefined
      ? healthOf(world.views(), (from, to) => world.isCut(from, to))
      : { word: 'broken', text: world.violation.text };
  return (
    <p class="verdict" title={text}>
      <b class={word.replace(' ', '-')}>
        <Prose text={word} />
      </b>{' '}
      <Prose text={text} />
    </p>
  );
}

const root = document.getElementById('page');
if (root === null) throw new Error('the page has no element with the id "page"');
render(<Page />, root);
guardAgainstDoubleClicks();
document.addEventListener('keydown', (event) => onKey(model, event));
// A press elsewhere closes “Why?” and the menu. The panels below the menu would move away from under the pointer.
document.addEventListener('pointerdown', ({ target }) => {
  if (!(target instanceof Element)) return;
  if (target.closest('.narration') === null) closeWhy();
  if (target.closest('.menu, .menu ~ *, .server, .flight, footer') === null) model.selection.value = null;
});
