import { expect } from 'chai';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { GradeResult } from '../../../chaos/grade/result.js';
import { stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';
import { Program, root } from '../../../lab/cluster/program.js';

/** A line of `logged.py`: a call that has arrived, or its answer. */
interface Logged {
  readonly at: number;
  readonly server: number;
  readonly call: string;
  readonly answer?: unknown;
}

/** What one line of a proof says that the servers have logged, in any order. */
interface Claim {
  readonly events: readonly ((logged: Logged) => boolean)[];
  /** False if the servers may have logged it before the lines above it: an answer takes time to arrive. */
  readonly followsEarlier: boolean;
  /** False if they may have logged it after the lines below it: a call or a signal takes time to arrive. */
  readonly precedesLater: boolean;
}

const inPython = (json: string): string =>
  json
    .replace(/\btrue\b/g, 'True')
    .replace(/\bfalse\b/g, 'False')
    .replace(/\bnull\b/g, 'None');
const withoutSpaces = (text: string): string => text.replaceAll(' ', '');
const isFault = ({ call, answer }: Logged): boolean =>
  answer === undefined && /^(?:surfstore\.(?:crash|restore)\(|resume)/.test(call);

function isSameAnswer(shown: string, logged: unknown): boolean {
  if (logged === undefined) return false;
  if (shown.startsWith('a fault')) return logged === 'a fault';
  const text = withoutSpaces(inPython(JSON.stringify(logged)));
  if (!shown.startsWith('a map with ')) return text.startsWith(withoutSpaces(shown).replace(/\.\.\.$/, ''));
  return shown
    .slice('a map with '.length)
    .split(' and ')
    .every((part) =>
      part.startsWith('no ') ? !text.includes(part.slice(3)) : text.includes(withoutSpaces(part)),
    );
}

function claimsOf(line: string, hasManyClients: boolean): Claim[] {
  const [, kinds, ids = '', times = '1'] =
    /^(crash and restore|crash|restore|pause|resume|start) servers? (.*?)(?:, (\d+) times until .*)?$/.exec(
      line,
    ) ?? [];
  // A stopped process cannot log, so the resume stands for its pause.
  if (kinds === 'start' || kinds === 'pause' || line === 'the check ends') return [];
  if (kinds !== undefined) {
    const claimOf = (kind: string): Claim => ({
      events: (ids.match(/\d+/g) ?? []).map(
        (id) => (logged) => logged.server === Number(id) && isFault(logged) && logged.call.includes(kind),
      ),
      followsEarlier: true,
      precedesLater: kind !== 'resume' && !hasManyClients,
    });
    return Array.from({ length: Number(times) }, () => kinds.split(' and ').map(claimOf)).flat();
  }
  const [, server, call = '', answer, late] =
    /^(?:client [^,]+, )?server (\d): (?:#\d+ )?(.*?)(?: is sent| -> (.*) \((sent )?[^()]*\))$/.exec(line) ??
    expect.fail(`this is no event: ${line}`);
  const isIt = (logged: Logged): boolean =>
    logged.server === Number(server) &&
    logged.call === `surfstore.${call}` &&
    (answer === undefined ? logged.answer === undefined : isSameAnswer(answer, logged.answer));
  return [
    {
      events: [isIt],
      followsEarlier: late === undefined,
      precedesLater: answer !== undefined && !line.endsWith('concurrent)'),
    },
  ];
}

/** Whether the log bears out the proof from this index on: its state, each line in its order, and no other fault. */
function bearsOut(log: readonly Logged[], start: number, state: string, claims: readonly Claim[]): boolean {
  const found: number[] = [];
  let earliest = start;
  for (const { events, followsEarlier, precedesLater } of claims) {
    const from = followsEarlier ? earliest : start;
    const indexes = events.map((isIt) =>
      log.findIndex((logged, index) => index >= from && !found.includes(index) && isIt(logged)),
    );
    if (indexes.includes(-1)) return false;
    found.push(...indexes);
    if (precedesLater) earliest = Math.max(earliest, ...indexes);
  }
  const hooks = new Map(
    log
      .slice(0, start)
      .filter(isFault)
      .map(({ server, call }) => [server, call]),
  );
  const crashed = [...hooks].filter(([, call]) => call.includes('crash')).map(([server]) => String(server));
  const claimed = /servers? ([\d, and]+) (?:is|are) crashed/.exec(state)?.[1]?.match(/\d/g) ?? [];
  const last = Math.max(...found);
  return (
    crashed.sort().join() === claimed.join() &&
    log.every((logged, index) => index < start || index > last || !isFault(logged) || found.includes(index))
  );
}

/** Where the proof can begin in the log. The server may have logged any of the overlapping calls at its beginning first. */
function startsIn(log: readonly Logged[], lines: readonly string[], claims: readonly Claim[]): number[] {
  const overlapping = [...lines, ''].findIndex((line) => !/(?:concurrent\)|is sent)$/.test(line));
  const first = claims.slice(0, Math.max(1, overlapping)).flatMap(({ events }) => events);
  return log.flatMap((logged, index) => (first.some((isIt) => isIt(logged)) ? [index] : []));
}

/** The logs of each cluster of a run, merged by time. */
function logsIn(out: string): Logged[][] {
  return readdirSync(join(out, 'logs')).map((cluster) =>
    readdirSync(join(out, 'logs', cluster))
      .flatMap((file) => readFileSync(join(out, 'logs', cluster, file), 'utf8').match(/^\{"at".*\}$/gm) ?? [])
      .map((line) => JSON.parse(line) as Logged)
      .sort((one, other) => one.at - other.at),
  );
}

describe('grade: a proof agrees with the log of the server', function () {
  this.timeout(300_000);
  afterEach(stopEverything);

  it('if a call arrives before the answer to the concurrent call above it', () => {
    const lines = [
      'server 0: a() -> True (83 ms, concurrent)',
      'server 0: b() is sent',
      'server 0: b() -> True (sent 106 ms before)',
    ];
    const claims = lines.flatMap((line) => claimsOf(line, false));
    const log = [undefined, true].flatMap((answer) =>
      ['a', 'b'].map((name) => ({ at: 0, server: 0, call: `surfstore.${name}()`, answer })),
    );
    const holds = (events: readonly Logged[]): boolean =>
      startsIn(events, lines, claims).some((start) => bearsOut(events, start, '', claims));
    expect([log, log.toSpliced(1, 1), log.toSpliced(2, 1)].map(holds)).to.deep.equal([true, false, false]);
  });

  for (const { server, id, also = '', shows } of [
    { server: 'mistakes.py honest/votes-without-comparing-logs', id: 'nothing-lost', shows: 'crash' },
    { server: 'mistakes.py honest/keeps-conflicts', id: 'old-terms', shows: 'restore' },
    {
      server: 'mistakes.py honest/answers-by-index',
      id: 'nothing-lost',
      also: ',survives-leader',
      shows: 'pause',
    },
    { server: 'mistakes.py honest/counts-crashed-followers', id: 'update-waits', shows: 'crash servers' },
    { server: 'variants.py loses-log-at-restore', id: 'keeps-all', shows: 'restore' },
    { server: 'variants.py check-at-receipt', id: 'one-of-concurrent', shows: 'concurrent|is sent' },
  ])
    it(`for ${server}`, async () => {
      const out = temporaryFolder();
      const program = new Program([
        ...[process.execPath, join(root, 'dist/chaos/grade/main.js'), '--out', out, '--only', id + also],
        ...[
          '--cwd',
          join(import.meta.dirname, 'servers'),
          '--start',
          `python3 -B logged.py ${server} {config} {id}`,
        ],
      ]);
      await program.closed;
      const { rows } = JSON.parse(readFileSync(join(out, 'grade.json'), 'utf8')) as GradeResult;
      const { status, details = [], diagram } = rows.find(({ assertion }) => assertion.id === id) ?? {};
      expect(status, program.stdout).to.equal('fail');
      const proof = details.join('\n');
      expect(proof).to.match(new RegExp(shows));

      const [state = '', ...lines] = details.flatMap((line) => /^[\d.]+ s {2}(.*)/.exec(line)?.[1] ?? []);
      const claims = lines.flatMap((line) => claimsOf(line, proof.includes('client c')));
      const holds = (log: readonly Logged[], said: readonly Claim[]): boolean =>
        startsIn(log, lines, claims).some((start) => bearsOut(log, start, state, said));
      const log =
        logsIn(out).find((each) => holds(each, claims)) ?? expect.fail(`no log bears out:\n${proof}`);
      const faults = claims.filter(({ events }) =>
        log.some((logged) => isFault(logged) && events[0]?.(logged)),
      );
      for (const fault of faults
        .filter((claim) => claim !== claims[0] && claim !== claims.at(-1))
        .slice(0, 1))
        expect(
          holds(
            log,
            claims.filter((claim) => claim !== fault),
          ),
          'the proof without one of its faults',
        ).to.equal(false);

      const arrows = (diagram?.rows ?? []).filter((row) => 'caller' in row);
      expect(arrows.filter(({ isOpen }) => isOpen).length).to.be.within(2, 45);
      expect(arrows.some(({ isMarked }) => isMarked)).to.equal(true);
      for (const { caller, callee, text, answer = '' } of arrows) {
        if (typeof caller === 'string' || answer.startsWith('no answer') || text.includes('…')) continue;
        // The second argument of both calls between these servers is the sender.
        expect(text).to.match(new RegExp(`^surfstore\\.\\w+\\(\\d+, ${caller},`));
        const isIt = (logged: Logged): boolean =>
          logged.server === callee &&
          inPython(logged.call) === text &&
          isSameAnswer(answer.replace(/, after .*/, ''), logged.answer);
        expect(log.some(isIt), `${text} -> ${answer} at server ${callee}`).to.equal(true);
      }
    });
});
