import { expect } from 'chai';
import { UNRESTRICTED } from '../../../src/config/tokensFile.js';
import { InputError, TooLargeError } from '../../../src/protocol/inputError.js';
import type { RequestContext } from '../../../src/server/service/context.js';
import { KeyValueService } from '../../../src/server/service/keyValueService.js';
import { ServiceError, type ErrorKind } from '../../../src/protocol/errors.js';
import { WriteInDoubtError, type LeaderRouter, type RoutedResult } from '../../../src/driver/leaderRouter.js';
import type { PendingCall } from '../../../src/driver/pendingRequests.js';
import type { CommandResult, RequestId } from '../../../src/protocol/command.js';
import { ReplicatedLog } from '../../../src/server/service/replicatedLog.js';
import { decodeCommand } from '../../../src/server/stateMachine/entry/forms.js';
import { encodeOpenSession } from '../../../lab/sim/commandTexts.js';
import { KeyValue } from '../../../src/server/stateMachine/keyValue.js';
import { Proposals } from '../../../src/server/service/proposals.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';

type Answer = RoutedResult<CommandResult> | Promise<RoutedResult<CommandResult>> | Error;

const done: Answer = { result: 'applied', repeated: false };
const forgotten: Answer = { result: 'sessionExpired', repeated: false };
const forgottenAfterRepetition: Answer = { result: 'sessionExpired', repeated: true };

function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/**
 * A service before a router that answers writes by a script; the last answer is given again. Its own sessions are 071, 072
 * and so on. Sessions that need an entry are opened at once, and are 10^10 + 1 and so on, unless there is an answer in
 * `openings`.
 */
class Bench {
  readonly requests: RequestId[] = [];
  readonly openings: Answer[] = [];
  readonly service: KeyValueService;
  /** Openings that were given up. */
  cancelled = 0;
  private opened = 10_000_000_000;

  constructor(...script: readonly Answer[]) {
    const answers = [...script];
    const router: Pick<LeaderRouter<CommandResult>, 'propose' | 'read'> = {
      propose: (command) => {
        if (command === encodeOpenSession()) {
          const { promise } = pendingOf(this.openings.shift() ?? this.nextSession());
          return { promise, cancel: () => void (this.cancelled += 1) };
        }
        const { request } = decodeCommand(command) ?? {};
        if (request === undefined) throw new Error('what is routed must have a request id');
        this.requests.push(request);
        const answer = (answers.length > 1 ? answers.shift() : answers[0]) ?? done;
        return pendingOf(answer);
      },
      read: () => ({
        promise: Promise.resolve({ result: undefined, repeated: false }),
        cancel: () => undefined,
      }),
    };
    const log = new ReplicatedLog({
      node: undefined as never,
      gate: undefined as never,
      router: router as LeaderRouter<CommandResult>,
      ownDigits: '7',
      lastApplied: () => 30,
      proposals: new Proposals(new ServiceState(), 65_536),
    });
    this.service = new KeyValueService(log, new KeyValue(), { requireRunning: () => undefined });
  }

  private nextSession(): Answer {
    return { result: `opened:${(this.opened += 1)}`, repeated: false };
  }

  /** `ok`, or the error that the append ended with. */
  append(limits: Partial<RequestContext> = {}, item = 'x'): Promise<unknown> {
    const caller = { onHangUp: () => undefined };
    return this.service.append('k', [item], { principal: UNRESTRICTED, caller, ...limits }).then(
      () => 'ok',
      (error: unknown) => error,
    );
  }

  async kindOf(limits?: Partial<RequestContext>): Promise<ErrorKind> {
    const error = await this.append(limits);
    if (error instanceof ServiceError) return error.kind;
    throw new Error(`no ServiceError: ${String(error)}`);
  }
}

function pendingOf(answer: Answer): PendingCall<RoutedResult<CommandResult>> {
  const promise = answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer);
  return { promise, cancel: () => undefined };
}

const own = (sequence: number): Partial<RequestContext> => ({ request: { clientId: 'client', sequence } });

describe('api: writes of the key/value service', () => {
  it('carry the number that the client gave them', async () => {
    const bench = new Bench();
    await bench.append(own(7));
    expect(bench.requests).to.deep.equal([{ clientId: 'client', sequence: 7 }]);
  });

  it('are numbered here when the client did not, one after another', async () => {
    const bench = new Bench();
    for (let write = 0; write < 3; write += 1) expect(await bench.append()).to.equal('ok');
    expect(bench.requests).to.deep.equal([
      { clientId: '071', sequence: 1, opens: 30 },
      { clientId: '071', sequence: 2 },
      { clientId: '071', sequence: 3 },
    ]);
  });

  it('are sent again in a session with an entry of its own when theirs was forgotten before anything was done', async () => {
    const bench = new Bench(done, forgotten, forgotten, done);
    for (let write = 0; write < 2; write += 1) expect(await bench.append()).to.equal('ok');
    expect(bench.requests).to.deep.equal([
      { clientId: '071', sequence: 1, opens: 30 },
      { clientId: '071', sequence: 2 },
      { clientId: '10000000001', sequence: 1 },
      { clientId: '10000000002', sequence: 1 },
    ]);
  });

  it('are never sent in a new session once an attempt may have been done', async () => {
    const bench = new Bench(forgottenAfterRepetition, done);
    expect(await bench.kindOf()).to.equal('timedOut');
    expect(bench.requests).to.have.lengthOf(1);
    expect(await new Bench(forgottenAfterRepetition).kindOf(own(2))).to.equal('timedOut');
  });

  it('of an expired session are refused: only the client knows whether it may start again', async () => {
    const bench = new Bench(forgotten);
    expect(await bench.kindOf(own(2))).to.equal('sessionExpired');
    expect(bench.requests).to.have.lengthOf(1);
  });

  const ends: readonly (readonly [string, Error, number])[] = [
    ['was certainly not done', new ServiceError('noLeader', ''), 1],
    ['may have been done', new ServiceError('timedOut', ''), 2],
    ['ended in something that nobody foresaw', new Error('unforeseen'), 2],
  ];
  for (const [what, error, next] of ends) {
    it(`a write that ${what}: the next one has number ${next}`, async () => {
      const bench = new Bench(error, done);
      expect(await bench.append()).to.equal(error);
      expect(await bench.append()).to.equal('ok');
      expect(bench.requests).to.deep.equal([
        { clientId: '071', sequence: 1, opens: 30 },
        { clientId: '071', sequence: next, ...(next === 1 ? { opens: 30 } : {}) },
      ]);
    });
  }

  it('whose client hangs up use up their number, and their answer comes too late to free it again', async () => {
    let answer: (routed: RoutedResult<CommandResult>) => void = () => undefined;
    const slow = new Promise<RoutedResult<CommandResult>>((resolve) => (answer = resolve));
    const bench = new Bench(slow, done);
    const hangUps: (() => void)[] = [];
    const first = bench.append({ caller: { onHangUp: (listener) => void hangUps.push(listener) } });
    await turn();
    for (const hangUp of hangUps) hangUp();
    const second = bench.append();
    answer({ result: 'applied', repeated: false });
    await Promise.all([first, second]);
    await bench.append();
    expect(bench.requests.map(({ clientId, sequence }) => `${clientId} ${sequence}`)).to.deep.equal([
      '071 1',
      '071 2',
      '071 3',
    ]);
  });

  it('whose client hangs up while their session is opened go nowhere', async () => {
    const bench = new Bench(forgotten, done);
    let opened: (routed: RoutedResult<CommandResult>) => void = () => undefined;
    bench.openings.push(new Promise((resolve) => (opened = resolve)));
    const hangUps: (() => void)[] = [];
    void bench.append({ caller: { onHangUp: (listener) => void hangUps.push(listener) } });
    await turn();
    for (const hangUp of hangUps) hangUp();
    expect(bench.cancelled).to.equal(1);
    opened({ result: 'opened:9', repeated: false });
  });

  const openingEnds: readonly (readonly [ErrorKind, ErrorKind])[] = [
    ['noLeader', 'noLeader'],
    ['timedOut', 'noLeader'],
    ['overloaded', 'overloaded'],
    ['crashed', 'crashed'],
    ['crashedWhileWaiting', 'crashed'],
    ['failedWhileWaiting', 'failed'],
    ['stoppedWhileWaiting', 'stopped'],
  ];
  for (const [kind, told] of openingEnds) {
    it(`for which no session could be opened (${kind}) were certainly not done: ${told}`, async () => {
      const bench = new Bench(forgotten, done);
      bench.openings.push(new ServiceError(kind, 'by the script'));
      const error = (await bench.append()) as ServiceError;
      expect(error).to.include({ kind: told, outcome: 'notDone' });
      expect(error.message).to.contain('no session was opened: by the script');
      expect(bench.requests).to.have.lengthOf(1);
      expect(await bench.append()).to.equal('ok');
    });
  }

  it('are not said to be still possible when only the opening of their session is', async () => {
    for (const doubtful of [
      'nobody has confirmed it; it may still take effect',
      'it may have been done: nobody has confirmed it',
    ]) {
      const bench = new Bench(forgotten);
      bench.openings.push(new WriteInDoubtError('timedOut', 'nobody has confirmed it', doubtful));
      const { message } = (await bench.append()) as ServiceError;
      expect(message).to.equal('noLeader: no session was opened: nobody has confirmed it');
    }
  });

  it('that what is stored refuses are the client’s mistake', async () => {
    for (const result of ['notAList', 'tooLarge'] as const) {
      const error = await new Bench({ result, repeated: false }).append();
      expect(error).to.be.instanceOf(InputError).and.not.instanceOf(ServiceError);
    }
  });

  it('that fit into no request to a peer go nowhere, and use up no number', async () => {
    const bench = new Bench();
    expect(await bench.append({}, 'x'.repeat(70_000))).to.be.instanceOf(TooLargeError);
    expect(await bench.append()).to.equal('ok');
    expect(bench.requests).to.deep.equal([{ clientId: '071', sequence: 1, opens: 30 }]);
  });
});
