import { existsSync } from 'node:fs';
import { expect } from 'chai';
import { filmOf, paceOf, readingMs } from '../../../lab/playground/model/film.js';
import { History } from '../../../lab/playground/model/history.js';
import { FREE_PLAY, PageModel } from '../../../lab/playground/model/model.js';
import { messageFields, messageName } from '../../../lab/playground/model/messageText.js';
import { reasons } from '../../../lab/playground/model/reasons.js';
import { Script } from '../../../lab/playground/model/script.js';
import { StoryRun } from '../../../lab/playground/lessons/storyRun.js';
import { tour } from '../../../lab/playground/lessons/tour.js';
import { healthOf } from '../../../lab/playground/model/health.js';
import { lineAt, linesOf, playedLineAt, KEY_EVENT } from '../../../lab/playground/model/narration.js';

/** Five servers, of which server 0 leads. */
function led(): Script {
  return new Script(new History(FREE_PLAY)).elect(0).settled().wait(10);
}

const said = ({ world }: Script): string | undefined => lineAt(world, false)?.text;

describe('the narration of the page', () => {
  for (const mode of ['paper', 'shipped'] as const) {
    it(`has a new sentence for every step, forwards and back (${mode})`, () => {
      const model = new PageModel(() => undefined);
      model.open({ ...FREE_PLAY, mode });
      const texts: (string | undefined)[] = [];
      for (let step = 0; step < 60; step += 1) {
        model.step();
        expect(model.line?.atMs, model.line?.text).to.equal(model.world.nowMs);
        expect(model.line?.text)
          .to.match(/^[A-Z].*\.$/)
          .and.not.match(/undefined|null|NaN|\.\d{3}/);
        texts.push(model.line?.text);
      }
      expect(texts[0]).to.match(mode === 'paper' ? /their vote in term 1\.$/ : /a pre-vote\.$/);
      for (const text of texts.slice(-11, -1).reverse()) {
        model.stepBack();
        expect(model.line?.text).to.equal(text);
      }
    });
  }

  it('gives the votes as the reason for a leader, and highlights the voters', () => {
    const { world } = new Script(new History(FREE_PLAY)).elect(0);
    const line = lineAt(world, true);
    expect(line?.text).to.match(
      /^Server 0 has the votes of servers 0, \d and \d: 3 of 5, a majority\. It leads term 1\.$/,
    );
    expect(new Set(line?.servers).size).to.equal(3);
    expect(line?.reason).to.equal(reasons.elected);
  });

  it('summarizes simultaneous changes in one sentence', () => {
    expect(said(led().divide(0, 1))).to.equal('Servers 0 and 1 are cut off from servers 2, 3 and 4.');
    expect(said(led().cutOff(3))).to.equal('Server 3 is cut off from servers 0, 1, 2 and 4.');
    expect(said(led().stop(4, 2))).to.equal('Servers 2 and 4 are stopped: only the disk stays.');
  });

  it('says whether an entry that is being written survives a stop', () => {
    const stopped = (script: Script): string =>
      `${script.request(0).stop(0).world.views()[0]?.log.length}: ${said(script)?.split('. ').at(-1)}`;
    const kept = '2: Server 0 is stopped after entry 2 is written: only the disk stays.';
    const lost = '1: Server 0 is stopped before entry 2 is written: only the disk stays.';
    expect(stopped(led())).to.equal(kept);
    const withBug = [1, 2, 3, 4, 5, 6, 7, 8].map((seed) =>
      stopped(new Script(new History({ ...FREE_PLAY, seed, bug: 'reads-alone' })).elect(0).settled()),
    );
    expect([...new Set(withBug)]).to.have.members([kept, lost]);
  });

  it('names the followers that do not get a new entry at once', () => {
    const script = new Script(new History({ ...FREE_PLAY, mode: 'paper' })).elect(0).settled();
    script.until((world) => world.flights.length === 0);
    expect(said(script.request(0))).to.equal('Client A asks server 0 to write x=1.');
    expect(said(script.stop(4).wait(1).request(0))).to.equal(
      'Client A asks server 0 to write x=2; servers 1, 2 and 3 must first answer the previous AppendEntries.',
    );
  });

  it('tells each change of the logs at the moment at which it is drawn', () => {
    const script = led();
    script.until((world) => world.views().every(({ commitIndex }) => commitIndex === 1)).request(0);
    const logs = (): string =>
      script.world
        .views()
        .map(({ log, commitIndex }) => `${log.length}/${commitIndex}`)
        .join(' ');
    const told: string[] = [];
    while (script.world.views().some(({ commitIndex }) => commitIndex < 2)) {
      const before = logs();
      script.until(() => logs() !== before);
      told.push(`${logs()} ${playedLineAt(script.world, true)?.text}`);
    }
    expect(told).to.deep.equal([
      '2/1 2/1 1/1 1/1 1/1 Entry 2 is now in the logs of servers 0 and 1.',
      '2/1 2/1 2/1 1/1 1/1 Entry 2 is now in the logs of servers 0, 1 and 2.',
      '2/1 2/1 2/1 1/1 2/1 Entry 2 is now in the logs of servers 0, 1, 2 and 4.',
      '2/1 2/1 2/1 2/1 2/1 Entry 2 is now in the logs of servers 0, 1, 2, 3 and 4.',
      '2/2 2/1 2/1 2/1 2/1 Server 0 knows that 3 of 5 have entry 2, a majority: it is committed. Server 0 tells client A that x=1 is done.',
      '2/2 2/1 2/2 2/1 2/1 Entry 2 is now marked as committed on servers 0 and 2.',
      '2/2 2/2 2/2 2/1 2/1 Entry 2 is now marked as committed on servers 0, 1 and 2.',
      '2/2 2/2 2/2 2/2 2/1 Entry 2 is now marked as committed on servers 0, 1, 2 and 3.',
      '2/2 2/2 2/2 2/2 2/2 Entry 2 is now marked as committed on servers 0, 1, 2, 3 and 4.',
    ]);
    expect(playedLineAt(script.world, false)?.entry, 'before the tour shows logs').to.equal(undefined);
    expect(playedLineAt(script.wait(500).world, true)?.text).to.match(/^Server 0 leads term 1\./);
    expect(playedLineAt(script.stop(4).world, true)?.text).to.match(/^Server 4 is stopped/);
  });

  it('names messages and their arguments as figure 2 does', () => {
    const script = new Script(new History({ ...FREE_PLAY, mode: 'paper' }));
    const inFlight = (): string[] =>
      script.world.flights.map(({ message }) => `${messageName(message)} ${messageFields(message)}`);
    script.act({ kind: 'timeout', server: 0 }).until((world) => world.flights.length > 0);
    expect(inFlight()).to.include('RequestVote term: 1, candidateId: 0, lastLogIndex: 0, lastLogTerm: 0');
    script.until((world) => world.views()[0]?.role === 'leader');
    expect(inFlight()).to.include(
      'AppendEntries term: 1, leaderId: 0, prevLogIndex: 0, prevLogTerm: 0, entries: [entry 1], leaderCommit: 0',
    );
  });

  it('narrates the tour as its screens describe it: three elections won and one lost, and writes that their leaders commit', () => {
    const history = new History(tour.setup);
    const run = new StoryRun(tour);
    while (!run.isEnded) {
      if (!run.isWaiting) history.next();
      expect(run.showStep(history)).to.equal(true);
    }
    const turns = linesOf(history.world.events, 3).filter(({ weight }) => weight >= KEY_EVENT);
    const of = (kind: string): (number | undefined)[] =>
      turns.filter(({ event }) => event?.kind === kind).map(({ servers }) => servers[0]);
    expect(of('campaign')).to.deep.equal([0, 1, 2, 1]);
    expect(of('elected')).to.deep.equal([0, 2, 1]);
    expect(of('commit')).to.deep.equal([0, 1]);
  });

  it('names a lost write by what the two clients were told', () => {
    const { violation } = filmOf('early-answer', true).history.world;
    expect(violation?.text).to.match(/client A was told "done".*client B read that "x" is not there/);
  });

  it('still draws a leader as one when it is halted for being the second', () => {
    const leaders = filmOf('minority-elects', true)
      .history.world.views()
      .filter(({ role, hasLed }) => hasLed ?? role === 'leader');
    expect(leaders.map(({ id, term }) => [id, term])).to.deep.equal([
      [0, 1],
      [2, 1],
    ]);
  });

  it('points to source files that exist', () => {
    for (const { file } of Object.values(reasons))
      expect(existsSync(new URL(`../../../${file}`, import.meta.url)), file).to.equal(true);
  });

  it('speeds a film up while no message is in flight, and waits at a key event', () => {
    const script = new Script(new History(FREE_PLAY)).wait(100);
    const idle = paceOf(script.world);
    expect(readingMs(script.world, true)).to.equal(0);
    script.act({ kind: 'timeout', server: 0 });
    expect(paceOf(script.world)).to.be.below(idle / 5);
    expect(readingMs(script.world, true)).to.be.above(1500);
  });
});

describe('the health status above the picture', () => {
  const verdict = ({ world }: Script): string => {
    const { word, text } = healthOf(world.views(), (from, to) => world.isCut(from, to));
    return `${word}: ${text}`;
  };

  it('counts the servers that the leader reaches, not those that run', () => {
    expect(verdict(led())).to.equal(
      'healthy: server 0 leads in term 1, 5 of 5 in touch, tolerates two failures',
    );
    expect(verdict(led().divide(0, 1).elect(2))).to.equal(
      'degraded: server 2 leads in term 2, 3 of 5 in touch, tolerates no further failure',
    );
  });

  it('promises no election where no majority is connected', () => {
    expect(verdict(led().divide(0, 1).cutOff(2))).to.equal(
      'no majority: 5 of 5 run, but no 3 of them are in touch: heal links',
    );
  });
});

describe('“Next election” in a healthy cluster', () => {
  it('stays where it is, and does not extend the run', () => {
    const model = new PageModel(() => undefined);
    model.toElection();
    const { position } = model.world;
    model.toElection();
    expect([model.world.position, model.end]).to.deep.equal([position, position]);
    expect(model.notice.value).to.contain('No election is coming');
    model.act({ kind: 'stop', server: 0 });
    expect(model.branches).to.have.length(1);
  });
});
