import { signal } from '@preact/signals';
import type { JSX } from 'preact';
import { seconds } from '../../../src/dashboard/format.js';
import { Prose } from '../../../src/dashboard/prose.js';
import type { PageModel } from '../model/model.js';
import { speeds } from '../model/setup.js';

/** How the page looks, whatever run it shows. */
export const settings = {
  isPresenting: signal(false),
  hasPointers: signal(false),
  /** The dialog that is open. */
  openDialog: signal<'Stories' | 'Break it' | 'More' | null>(null),
};

const phone = matchMedia('(max-width: 480px)');
export const isPhone = signal(phone.matches);
phone.addEventListener('change', () => (isPhone.value = phone.matches));

interface ButtonProps {
  readonly label: string;
  readonly hint?: string;
  readonly primary?: boolean;
  readonly disabled?: boolean;
  readonly press: () => void;
}

/** The letter that does the same is shown in the label's title. */
export function Button({ label, hint, primary = false, disabled = false, press }: ButtonProps): JSX.Element {
  return (
    <button class={primary ? 'primary' : ''} title={hint} disabled={disabled} onClick={press}>
      <Prose text={label} />
    </button>
  );
}

/** Gives a shape in a drawing the keys of a button. */
export function onActivation(press: () => void): (event: KeyboardEvent) => void {
  return (event) => {
    if (event.key !== 'Enter' && event.key !== ' ') return;
    event.preventDefault();
    press();
  };
}

/** Begins a film, and then pauses it and goes on. It stays one button, so that it keeps the focus. */
export function FilmButtons(props: {
  model: PageModel;
  label: string;
  primary: boolean;
  press: () => void;
}): JSX.Element {
  const { model, label, primary, press } = props;
  const isOn = model.film !== undefined;
  return (
    <>
      <Button
        label={isOn ? (model.isPlaying.value ? 'Pause here' : 'Go on') : label}
        primary={primary || isOn}
        press={isOn ? () => model.toggle() : press}
      />
      {isOn && <Button label="Skip ahead" press={() => model.skip()} />}
    </>
  );
}

/** Play, pause, step, and the line of time. */
export function Transport({ model, share }: { model: PageModel; share: () => void }): JSX.Element {
  const { world, end, story, topic } = model;
  return (
    <section class="transport" aria-label="Time">
      <Button
        label={model.isPlaying.value ? '❚❚ Pause' : '▶ Play'}
        hint="space"
        primary={story === undefined && topic === undefined}
        press={() => model.toggle()}
      />
      <Button
        label="◀ Back"
        hint="left arrow"
        disabled={world.position === 0}
        press={() => model.stepBack()}
      />
      <Button label="Step ▶" hint="right arrow" press={() => model.step()} />
      <select
        aria-label="Speed"
        value={String(model.speed.value)}
        onChange={({ currentTarget: { value } }) =>
          (model.speed.value = speeds.find((speed) => String(speed) === value) ?? 'auto')
        }
      >
        <option value="auto">narrated</option>
        {speeds.map((speed) => (
          <option value={String(speed)}>{speed >= 1 ? `${speed}×` : `1/${Math.round(1 / speed)}`}</option>
        ))}
      </select>
      <input
        class="scrub"
        type="range"
        aria-label="Moment"
        aria-valuetext={seconds(world.nowMs)}
        min="0"
        max={Math.max(1, end)}
        value={world.position}
        onInput={(event) => model.seek(Number(event.currentTarget.value))}
      />
      <span class="clock" title={model.isPlaying.value ? undefined : `state ${world.hash}`}>
        {seconds(world.nowMs)}
      </span>
      <Button label={story === undefined ? 'Link to this moment' : 'Send this step'} press={share} />
    </section>
  );
}
