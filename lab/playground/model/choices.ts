import type { NodeId } from '../../../src/raft/types.js';
import {
  linksOf,
  type Action,
  type OnClient,
  type OnLink,
  type OnMessage,
  type OnServer,
} from './actions.js';
import type { PageModel } from './model.js';
import { diskOf, type WorldSetup } from './setup.js';
import type { Scene, ServerPicture } from './view.js';

/** Something that can be done to what is selected. */
export interface Choice {
  readonly label: string;
  /** Its meaning in a few words. */
  readonly hint?: string;
  readonly key?: string;
  readonly group: 'ask' | 'harm' | 'repair' | 'more';
  readonly actions: readonly Action[];
}

/** The server that an action is about; of the links of one server, the first leaves from it. */
export function serverOf(action: Action | undefined): NodeId | undefined {
  if (action === undefined || 'message' in action) return undefined;
  return 'server' in action ? action.server : action.from;
}

/** The choices for what is selected at this moment; the same for mouse, touch and keyboard. */
export function choicesFor(model: PageModel): Choice[] {
  const all = allChoices(model);
  if (!model.isTouring) return all;
  const due = model.dueAction;
  return all.filter(
    ({ key, actions: [first] }) =>
      key !== undefined &&
      model.selection.value?.kind === 'server' &&
      first?.kind === due?.kind &&
      serverOf(first) === serverOf(due),
  );
}

function allChoices(model: PageModel): Choice[] {
  if (model.isRecorded) return [];
  const { world } = model;
  const selection = model.selection.value;
  switch (selection?.kind) {
    case 'server': {
      const view = world.views()[selection.id];
      if (view === undefined) return [];
      return [
        ...calls(model, view.id),
        ...onProcess(view, model.setup),
        ...onLinksOf(world, view.id),
        ...onAll(world),
      ];
    }
    case 'link':
      return onLink(world, selection.from, selection.to);
    case 'message':
      return onMessage(world, selection.number);
    case undefined:
      return [];
  }
}

/** Whatever it takes to have all servers run again. */
export function broughtBack(world: Scene): readonly Action[] {
  return world.views().flatMap(({ id, condition }): Action[] => {
    if (condition === 'stopped') return [{ kind: 'start', server: id }];
    if (condition === 'crashed') return [{ kind: 'restore', server: id }];
    return condition === 'paused' ? [{ kind: 'resume', server: id }] : [];
  });
}

function calls({ client, world }: PageModel, server: NodeId): Choice[] {
  const of = (kind: OnClient['kind']): Action[] => [{ kind, server, client }];
  const hasWritten = world.calls.all.some((call) => call.client === client && call.kind === 'write');
  const retry: Choice = { label: 'Retry', hint: 'the last write again', group: 'more', actions: of('retry') };
  return [
    { label: 'Write', hint: 'a new value of x', key: 'r', group: 'ask', actions: of('request') },
    { label: 'Read', hint: 'the value of x', key: 'g', group: 'ask', actions: of('read') },
    { label: 'Session', hint: 'makes retries safe', group: 'more', actions: of('session') },
    ...(hasWritten ? [retry] : []),
  ];
}

function onProcess(view: ServerPicture, setup: WorldSetup): Choice[] {
  const { id: server, condition, role } = view;
  const choice = (
    group: Choice['group'],
    label: string,
    hint: string,
    key: string,
    kind: OnServer['kind'],
  ): Choice => ({
    label,
    hint,
    key,
    group,
    actions: [{ kind, server }],
  });
  const stop = choice('harm', 'Stop', stopHint(view, setup), 's', 'stop');
  switch (condition) {
    case 'stopped':
      return [choice('repair', 'Resume', 'from its disk', 's', 'start')];
    case 'crashed':
      return [stop, choice('repair', 'Restore', 'ends the crash', 'c', 'restore')];
    case 'halted':
    case 'silent':
      return [stop];
    case 'paused':
      return [stop, choice('repair', 'Continue', 'ends the pause', 'p', 'resume')];
    case 'running':
      return [
        stop,
        ...(role === 'leader' ? [] : [choice('harm', 'Time out', 'it asks for votes', 't', 'timeout')]),
        choice('more', 'Pause it', 'frozen, forgets nothing', 'p', 'pause'),
        choice('more', 'Crash', 'runs, refuses all calls', 'c', 'crash'),
      ];
  }
}

function stopHint({ log, durable }: ServerPicture, setup: WorldSetup): string {
  if (durable >= log.length) return 'only its disk stays';
  return diskOf(setup).finishesWrites === true ? 'after its disk write' : 'may lose its disk write';
}

function onLinksOf(world: Scene, server: NodeId): Choice[] {
  const ids = world.views().map(({ id }) => id);
  const links = linksOf('cut', server, ids) as readonly OnLink[];
  const sent = world.flights.filter(({ message }) => message.from === server);
  const choices: Choice[] = [];
  if (!links.every(({ from, to }) => world.isCut(from, to)))
    choices.push({ label: 'Cut off', hint: 'no message passes', key: 'x', group: 'harm', actions: links });
  if (links.some(({ from, to }) => isBroken(world, from, to))) {
    const actions = linksOf('heal', server, ids);
    choices.push({ label: 'Heal its links', hint: 'messages pass', key: 'h', group: 'repair', actions });
  }
  if (sent.length > 0) {
    const actions = sent.map(({ number }): Action => ({ kind: 'drop', message: number }));
    choices.push({ label: 'Drop messages', hint: 'all that it has sent', key: 'd', group: 'more', actions });
  }
  return choices;
}

/** One press in place of one for each server. */
function onAll(world: Scene): Choice[] {
  const ids = world.views().map(({ id }) => id);
  const back = broughtBack(world);
  const broken = ids.flatMap((from) =>
    ids.filter((to) => isBroken(world, from, to)).map((to): Action => ({ kind: 'heal', from, to })),
  );
  const choices: Choice[] = [];
  if (back.length > 1) choices.push({ label: 'Bring all back', group: 'repair', actions: back });
  if (broken.length > 0) choices.push({ label: 'Heal all links', group: 'repair', actions: broken });
  return choices;
}

function isBroken(world: Scene, from: NodeId, to: NodeId): boolean {
  return world.isCut(from, to) || world.isSlow(from, to) || world.isLossy(from, to);
}

function onLink(world: Scene, a: NodeId, b: NodeId): Choice[] {
  const ways = [[a, b] as const, [b, a] as const];
  const both = (
    label: string,
    key: string,
    kind: OnLink['kind'],
    isOpen: (from: NodeId, to: NodeId) => boolean,
  ): Choice[] => {
    const actions = ways.map(([from, to]) => ({ kind, from, to }));
    const group = kind === 'heal' ? 'repair' : 'harm';
    return ways.some(([from, to]) => isOpen(from, to)) ? [{ label, key, group, actions }] : [];
  };
  return [
    ...both('Cut', 'x', 'cut', (from, to) => !world.isCut(from, to)),
    ...both('Slow', 'w', 'slow', (from, to) => !world.isSlow(from, to)),
    ...both('Lossy', 'l', 'lossy', (from, to) => !world.isLossy(from, to)),
    ...both('Heal', 'h', 'heal', (from, to) => isBroken(world, from, to)),
    ...ways.map(([from, to], way): Choice => {
      const isCut = world.isCut(from, to);
      return {
        label: `${isCut ? 'Heal' : 'Cut'} ${from} → ${to}`,
        key: way === 0 ? '>' : '<',
        group: isCut ? 'repair' : 'harm',
        actions: [{ kind: isCut ? 'heal' : 'cut', from, to }],
      };
    }),
  ];
}

function onMessage(world: Scene, number: number): Choice[] {
  const flight = world.flights.find((each) => each.number === number);
  if (flight === undefined) return [];
  const choice = (label: string, key: string, kind: OnMessage['kind']): Choice => ({
    label,
    key,
    group: 'harm',
    actions: [{ kind, message: number }],
  });
  return [
    choice('Drop', 'd', 'drop'),
    flight.heldMs === null ? choice('Hold', 'h', 'hold') : choice('Release', 'h', 'release'),
    choice('Duplicate', 'u', 'duplicate'),
    choice('Deliver now', 'f', 'forward'),
  ];
}
