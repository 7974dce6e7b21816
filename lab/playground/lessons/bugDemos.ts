import { partition } from '../model/actions.js';
import type { Script } from '../model/script.js';
import type { WorldSetup } from '../model/setup.js';
import type { Flight } from '../model/view.js';
import type { World } from '../model/world.js';

/** A run that exposes a bug. A cluster without the bug survives it. */
interface BugDemo {
  /** The run in words. */
  readonly text: string;
  /** The end of its film, with the bug and without it. */
  readonly harm: string;
  readonly instead: string;
  readonly setup: Omit<WorldSetup, 'bug'>;
  /** Its actions wait for something that correct servers do later, so they run the script rather than its timing. */
  readonly isTimedByServers?: boolean;
  play(script: Script): void;
}

const five: BugDemo['setup'] = { seed: 21, servers: 5, mode: 'paper' };

const isFrom =
  (server: number) =>
  ({ message: { from } }: Flight): boolean =>
    from === server;

/** Server 0 leads and gets requests that reach no follower; then server 1 is elected by the others. */
function isolatedLeader(script: Script, requests: number): Script {
  script.elect(0).settled().beginFilm().cutOff(0);
  for (let count = 0; count < requests; count += 1) script.request(0);
  script.elect(1).leader();
  return script;
}

/** Server 0 leads, and server 4 misses a write. */
function laggard(script: Script): Script {
  return script
    .elect(0)
    .settled()
    .beginFilm()
    .cutOff(4)
    .request(0)
    .answered()
    .heal(4)
    .say('x=1 is committed, but server 4 does not have it. Now it will ask for votes.');
}

export const bugDemos: Readonly<Record<string, BugDemo>> = {
  'votes-twice': {
    text: 'Two servers time out at the same moment.',
    harm: 'A voter says yes to both candidates of term 1. That way both could win it.',
    instead: 'Each server votes once, so only one candidate wins.',
    setup: five,
    play: (script) => {
      script
        .act({ kind: 'timeout', server: 0 }, { kind: 'timeout', server: 1 })
        .say('Servers 0 and 1 both ask for votes in term 1. Watch what the voters answer.')
        .wait(500);
    },
  },
  'forgets-vote': {
    text: 'Server 0 is elected and stops; its voters restart, and server 1, which has heard of nothing, asks for their votes in the same term.',
    harm: 'A restarted server votes for server 1, although it had voted for server 0 in the same term.',
    instead: 'The voters remember their vote, and say no.',
    setup: five,
    play: (script) => {
      script
        .act({ kind: 'cut', from: 0, to: 1 })
        .elect(0)
        .stop(0, 2, 3)
        .start(2, 3)
        .say('Servers 2 and 3 voted in term 1. After their restart they no longer know it.');
      script.act({ kind: 'timeout', server: 1 }).wait(500);
    },
  },
  'vote-before-disk': {
    text: 'An election.',
    harm: 'A vote leaves before it is on the disk. After a crash now, the server could vote again.',
    instead: 'A vote leaves only when a crash can no longer erase it.',
    setup: five,
    play: (script) => {
      script
        .act({ kind: 'timeout', server: 0 })
        .say('Server 0 asks for votes. A voter must write its vote down before it answers.')
        .wait(300);
    },
  },
  'minority-elects': {
    text: 'Servers 0 and 1 are cut off from the others, and both sides elect.',
    harm: 'Servers 0 and 2 both win term 1, with two votes each.',
    instead: 'Only the side with three of five elects a leader.',
    setup: five,
    play: (script) => {
      script
        .divide(0, 1)
        .act({ kind: 'timeout', server: 0 }, { kind: 'timeout', server: 2 })
        .say('Each side has a candidate. Two votes of five are enough for these servers.')
        .wait(500);
    },
  },
  'votes-for-old-logs': {
    text: 'Server 4 misses a write, comes back, and times out.',
    harm: 'Server 4 is elected without x=1, which is committed. It would erase it everywhere.',
    instead: 'The others refuse to vote for a log that is behind.',
    setup: five,
    play: (script) => {
      laggard(script).elect(4);
    },
  },
  'longer-log-wins': {
    text: 'A leader that is cut off collects requests that nobody else gets, comes back, and times out.',
    harm: 'Server 0 wins with a long but outdated log. It lacks committed entry 2.',
    instead:
      'The newer last term counts first, so server 0 gets no votes, and the next leader replaces its entries.',
    setup: five,
    play: (script) => {
      isolatedLeader(script, 3)
        .stop(1)
        .heal(0)
        .wait(300)
        .say('Server 0 has the longest log, but its last three entries were never committed.')
        .elect(0);
    },
  },
  'newer-term-wins': {
    text: 'Server 4 misses a write of the term that it knows, comes back, and times out.',
    harm: 'Server 4 is elected without x=1, which is committed. It would erase it everywhere.',
    instead: 'With equal last terms the longer log counts: server 4 gets no votes.',
    setup: five,
    play: (script) => {
      laggard(script).act({ kind: 'timeout', server: 4 }).wait(400);
    },
  },
  'no-consistency-check': {
    text: 'A leader that is cut off collects requests; two leaders later its log is repaired.',
    harm: 'Server 0 puts entry 4 behind its own stale entries. The logs end alike, but differ before.',
    instead: 'Server 0 rejects the entry, and the leader repairs its log.',
    setup: five,
    play: (script) => {
      isolatedLeader(script, 3).request(1).answered().settledBut(0).beginFilm().stop(1).elect(2).leader();
      script
        .heal(0)
        .say('Server 0 is back with three stale entries. The leader will send it only entry 4.')
        .wait(2500);
    },
  },
  'new-term-on-old-entries': {
    text: 'A leader is replaced before its entry is on a majority; its successor brings it to the others.',
    harm: 'Entry 2 has term 1 on the leader and term 2 on a follower. The logs no longer match.',
    instead: 'An entry keeps its term for ever, and the logs are alike.',
    setup: five,
    play: (script) => {
      script.elect(0).settled().beginFilm().divide(0, 1).request(0);
      script.until((world) => world.views()[1]?.lastIndex === 2).stop(0);
      script
        .act(...partition('heal', [0, 1], 5))
        .elect(1)
        .say('Server 1 leads term 2, and has an entry of term 1 to replicate.')
        .wait(1500);
    },
  },
  'keeps-conflicts': {
    text: 'A leader that is cut off collects a request, and comes back when there is another leader.',
    harm: 'Server 0 commits its own x=1 as entry 2. All others have committed another entry there.',
    instead: 'Server 0 deletes x=1, and takes the leader’s entry.',
    setup: five,
    play: (script) => {
      isolatedLeader(script, 1)
        .heal(0)
        .say('Server 0 is back. Its entry 2 is x=1; the new leader has committed another entry 2.')
        .wait(1500);
    },
  },
  'truncates-always': {
    text: 'An append is held back, and arrives after the ones that followed it.',
    harm: 'The late message makes server 4 delete x=2, which is committed.',
    instead: 'Nothing in the late message conflicts, so nothing is deleted.',
    setup: five,
    play: (script) => {
      const isAppend = ({ message }: Flight): boolean =>
        message.type === 'appendEntries' && message.to === 4 && message.entries.length > 0;
      script.elect(0).settled().beginFilm().request(0);
      script.until(({ flights }) => flights.some(isAppend)).each('hold', isAppend);
      script
        .answered()
        .request(0)
        .answered()
        .settled()
        .say('Server 4 has both writes. The old message with x=1 alone is still in flight.')
        .each('release', isAppend)
        .wait(300);
    },
  },
  'tidy-leader': {
    text: 'Two requests, one right after the other.',
    harm: 'The leader overwrites x=1 with x=2, although followers may have x=1 already.',
    instead: 'The leader only appends: both writes are committed.',
    setup: five,
    play: (script) => {
      script
        .elect(0)
        .settled()
        .request(0)
        .wait(3)
        .say('x=1 is in the leader’s log, not yet committed. A second write is coming.')
        .request(0, 1)
        .wait(500);
    },
  },
  'leader-obeys-follower': {
    text: 'A server that was stopped comes back under another leader and lacks an entry.',
    harm: 'Server 4 rejects an entry, and the leader deletes it from its own log.',
    instead: 'The leader keeps its log, and sends server 4 what it lacks.',
    setup: five,
    play: (script) => {
      script.elect(0).settled().beginFilm().stop(4).request(0).answered().stop(0).elect(1).leader();
      script.start(4).say('Server 4 is back without x=1. It will reject the leader’s next entry.').wait(1500);
    },
  },
  'commits-old-terms': {
    text: 'Figure 8: an entry of the first leader gets to a majority under its second term, and the leader stops as soon as it has committed it; then server 4, which has never seen the entry, times out.',
    harm: 'Server 4 has erased x=1 on all running servers, although server 0 had committed it.',
    instead:
      'Server 0 commits x=1 only once entry 3, of its own term, is on a majority. Server 4 then cannot win, and x=1 stays.',
    setup: { ...five, sparesLeader: true },
    isTimedByServers: true,
    play: (script) => {
      script.elect(0).settled().divide(0, 1).request(0);
      script.until((world) => world.views()[1]?.lastIndex === 2).stop(0);
      script.act(...partition('heal', [0, 1], 5)).elect(4);
      script
        .until((world) => world.views()[4]?.durable === 2)
        .each('drop', isFrom(4))
        .stop(4);
      script
        .start(0)
        .elect(0)
        .beginFilm()
        .say(
          'Server 0 leads again, in term 3. Its x=1 from term 1 is on two servers. Server 4 led term 2, and has another entry 2.',
        )
        .until((world) => (world.views()[0]?.commitIndex ?? 0) >= 2, 3000)
        .each('drop', isFrom(0))
        .stop(0)
        .say(
          'Server 0 has committed x=1, an entry of an old term, by counting copies. Now it is down, and server 4 comes back.',
        )
        .start(4)
        .act({ kind: 'timeout', server: 4 })
        .wait(200)
        .act({ kind: 'timeout', server: 4 })
        .wait(200);
      const isErased = (world: World): boolean =>
        world.views().every(({ id, log }) => id === 0 || log[1]?.kind !== 'command');
      if (script.isOver) script.history.until(isErased);
    },
  },
  'alone-is-enough': {
    text: 'A leader is elected and opens its term.',
    harm: 'The leader commits an entry that nobody else has. One crash would lose it.',
    instead: 'The leader commits only when a majority has the entry.',
    setup: five,
    play: (script) => {
      script
        .elect(0)
        .say('The new leader has its first entry. It is safe once a majority has it on disk.')
        .wait(300);
    },
  },
  'ack-before-disk': {
    text: 'A leader is elected, and its first entry is acknowledged.',
    harm: 'A follower reports an entry as stored while it is only in memory. A crash would lose it.',
    instead: 'Followers answer when the entry is on their disk.',
    setup: five,
    play: (script) => {
      script
        .elect(0)
        .say('The new leader has its first entry. It is safe once a majority has it on disk.')
        .wait(300);
    },
  },
  'commits-unchecked': {
    text: 'A leader that is cut off collects a request, and comes back when another entry has been committed in that place.',
    harm: 'Server 0 hears “committed up to 2”, and commits its own x=1. The others have another entry 2.',
    instead: 'Server 0 first takes the leader’s entry, and commits that.',
    setup: five,
    play: (script) => {
      isolatedLeader(script, 1)
        .heal(0)
        .say('Server 0 is back. Its entry 2 is x=1; the new leader has committed another entry 2.')
        .wait(1500);
    },
  },
  'applies-twice': {
    text: 'A request.',
    harm: 'Server 0 applies entry 2 a second time. Were it “add 1”, x would be wrong.',
    instead: 'Each entry is applied once.',
    setup: five,
    play: (script) => {
      script
        .elect(0)
        .request(0)
        .say('x=1 is in the log once. Watch what happens when it is committed.')
        .answered();
    },
  },
  'applies-the-last': {
    text: 'A server that was stopped catches up with three writes.',
    harm: 'Server 4 jumps to entry 4, and never applies entry 3.',
    instead: 'Server 4 applies all entries in order.',
    setup: five,
    play: (script) => {
      script.elect(0).settled().beginFilm().stop(4);
      for (const client of [0, 1, 2]) script.request(0, client).answered();
      script.start(4).say('Server 4 is back, and will get three writes at once.').wait(1500);
    },
  },
  'own-opinion': {
    text: 'A request.',
    harm: 'The logs are the same, but server 0 makes x=1.5 of them, and the others x=1.',
    instead: 'The same log gives the same value everywhere.',
    setup: five,
    play: (script) => {
      script
        .elect(1)
        .request(1)
        .say('All servers will get the same entry, x=1. Watch the values beside the logs.')
        .answered()
        .settled();
    },
  },
  'early-answer': {
    text: 'A leader that is cut off gets a write; the other servers elect another one, which is read from.',
    harm: 'A lost write: client A was told that x=1 is done, but client B reads that x is not there.',
    instead: 'Client A is not told “done”: it still waits, and no promise is broken.',
    setup: five,
    play: (script) => {
      script.elect(0).settled().cutOff(0).request(0).say('Server 0 says “done”. Nobody else has the entry.');
      script.elect(1).leader();
      script.read(1, 1).answered();
    },
  },
  'reads-alone': {
    text: 'A leader is cut off and replaced; a client writes to the new one, and another reads from the old one.',
    harm: 'A stale read: x=1 is done, but the old leader tells client B that x is not there.',
    instead: 'No majority confirms the old leader, so client B waits.',
    setup: five,
    play: (script) => {
      isolatedLeader(script, 0)
        .request(1)
        .answered()
        .say('x=1 is done. Server 0 knows nothing of it, and still believes that it leads.')
        .read(0, 1)
        .answered();
    },
  },
  'reads-too-soon': {
    text: 'A leader stops right after it has answered a write; its successor does not know yet that the entry is committed, and is read from.',
    harm: 'x=1 is done, but the new leader tells client B that x is not there.',
    instead: 'The new leader answers only when it knows what is committed.',
    setup: five,
    play: (script) => {
      script.elect(0).settled().beginFilm().request(0).answered().each('drop', isFrom(0)).stop(0);
      const heir = script.world.views().find(({ id, lastIndex }) => id !== 0 && lastIndex === 2)?.id ?? 1;
      const isAppend = ({ message }: Flight): boolean => message.type === 'appendEntries';
      script
        .elect(heir)
        .each('hold', isAppend)
        .say('The new leader has x=1, but does not know yet that it is committed.')
        .read(heir, 1)
        .answered();
    },
  },
  'forgets-sessions': {
    text: 'Client A opens a session and writes, client B writes after it, and A, which has not got its answer, tries again.',
    harm: 'The retry of x=1 is carried out again, and wipes out x=2.',
    instead: 'The servers recognise the retry, and x stays 2.',
    setup: five,
    play: (script) => {
      script.elect(0).settled().beginFilm().act({ kind: 'session', server: 0 }).answered();
      script
        .request(0)
        .answered()
        .request(0, 1)
        .answered()
        .say('x=2 has replaced x=1. Suppose that client A has missed its answer: it sends x=1 again.');
      script.act({ kind: 'retry', server: 0 }).answered().read(0, 1).answered();
    },
  },
};

/** @throws Error when the bug has no demo */
export function bugDemoFor(bug: string): BugDemo {
  const demo = bugDemos[bug];
  if (demo === undefined) throw new Error(`nothing shows the bug "${bug}"`);
  return demo;
}
