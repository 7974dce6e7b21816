// The scenarios of a slow, steady line, for each library. Each has a line of its own.
import { expect } from 'chai';
import { randomBytes } from 'node:crypto';
import { Cluster, LONG_TIMEOUT_MS, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { timeLimit, until } from '../../lab/cluster/waiting.js';
import { type Client, connect } from '../../src/client/index.js';
import { type Driver, pythonDriver, typeScriptDriver } from './drivers.js';
import { concurrently, type SlowLine, slowLine } from './slowLine.js';

const RATE = 100_000;
/** Takes longer than the default deadline of 30 s. */
const LARGE = 'x'.repeat(33 * RATE);
/** Takes longer than the default time of an attempt. */
const MEDIUM = 'x'.repeat(12 * RATE);

interface Surroundings {
  readonly line: SlowLine;
  /** A client that does not use the line. */
  readonly direct: Client;
  readonly name: string;
  /** Calls a method of a client behind the line. */
  readonly call: (path: string, args: unknown[], options?: object) => Promise<unknown>;
  /** The same, for a client with these settings. */
  readonly open: (settings: object) => Promise<Surroundings['call']>;
}

function expectOnce(carried: number, size: number): void {
  expect(carried, 'the bytes on the line').to.be.within(size, 1.1 * size);
}

/** The time until the call fails. */
async function failureMs(call: Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  expect(await call.then(() => 'no failure', String)).to.match(/deadline/i);
  return performance.now() - startedAt;
}

const scenarios: Record<string, (surroundings: Surroundings) => Promise<void>> = {
  async 'a read outlasts the default deadline'({ line, direct, name, call }) {
    await direct.keys.set(name, LARGE);
    expect(await call('keys.get', [name])).to.have.length(LARGE.length);
    expectOnce(line.bytes.down, LARGE.length);
  },

  async 'a write outlasts the default deadline, and is sent once'({ line, direct, name, call }) {
    await call('keys.set', [name, LARGE]);
    expect(await direct.keys.get(name)).to.have.length(LARGE.length);
    expectOnce(line.bytes.up, LARGE.length);
  },

  async 'an update outlasts the default deadline'({ direct, name, call }) {
    await direct.keys.set(name, LARGE.slice(LARGE.length / 2));
    await call('keys.update', [name, '+']);
    expect(await direct.keys.get(name)).to.have.length(LARGE.length / 2 + 1);
  },

  async 'blocks that share the line are each sent once'({ line, name, call }) {
    const content = randomBytes(2 ** 20);
    await call('files.write', [name, content]);
    expect(content.equals((await call('files.read', [name])) as Buffer)).to.equal(true);
    expectOnce(line.bytes.up, content.length);
    expectOnce(line.bytes.down, content.length);
  },

  async 'a deadline that is given is a total'({ direct, name, call, open }) {
    await direct.keys.set(name, MEDIUM);
    const limits = { deadlineMs: 2_000 };
    expect(await failureMs(call('keys.get', [name], limits))).to.be.below(timeLimit(6_000));
    expect(await failureMs((await open(limits))('keys.set', [name, MEDIUM]))).to.be.below(timeLimit(6_000));
  },

  async 'an upload to a server that falls silent ends at the default deadline'({ line, name, call }) {
    const failure = failureMs(call('keys.set', [name, LARGE]));
    await until('the upload has begun', () => line.bytes.up > RATE / 2, LONG_TIMEOUT_MS);
    line.proxy.hold();
    expect(await failure).to.be.below(timeLimit(36_000));
  },
};

/** The same for a fast line. */
const fastScenarios: typeof scenarios = {
  async 'a write on a connection that has died silently is sent again'({ line, direct, name, open }) {
    const call = await open({ deadlineMs: 20_000 });
    await call('keys.set', [name, '']);
    line.dropNextUpload();
    await call('keys.set', [name, 'x'.repeat(500_000)]);
    expect(await direct.keys.get(name)).to.have.length(500_000);
    expect(line.bytes.up).to.be.above(500_000 + 16_384);
  },
};

describe('the clients on a slow line', () => {
  let cluster: Cluster;
  let direct: Client;
  const drivers = new Map<string, Driver>();

  before(async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { flags: slowElections }));
    direct = connect(cluster.addresses);
    drivers.set('TypeScript', typeScriptDriver).set('Python', pythonDriver());
    drivers.set('asyncio', pythonDriver('surfstore.aio'));
  });
  after(async () => {
    direct.close();
    await stopEverything();
  });

  async function run(language: string, title: string, scenario: (typeof scenarios)[string]): Promise<void> {
    const driver = drivers.get(language) ?? expect.fail(`there is no driver for ${language}`);
    const line = await slowLine(cluster.port(0), title in fastScenarios ? Infinity : RATE);
    const clients: unknown[] = [];
    const open: Surroundings['open'] = async (settings) => {
      const client = await driver(null, 'connect', [line.address], settings);
      clients.push(client);
      return (path, args, options = {}) => driver(client, path, args, options);
    };
    try {
      await scenario({ line, direct, name: `${language}/${title}`, call: await open({}), open });
    } finally {
      await Promise.all(clients.map((client) => driver(client, 'close', [], {})));
    }
  }

  concurrently(
    Object.fromEntries(
      ['TypeScript', 'Python', 'asyncio'].flatMap((language) =>
        Object.entries({ ...scenarios, ...fastScenarios }).map(([title, scenario]) => [
          `${language}: ${title}`,
          () => run(language, title, scenario),
        ]),
      ),
    ),
  );
});
