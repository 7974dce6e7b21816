import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { clusterFileText } from '../../lab/kit/processes/localCluster.js';
import {
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore, type Program } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { errorTable } from '../../src/protocol/errors.js';
import {
  XmlRpcClient,
  XmlRpcFault,
  type ParsedValue,
  type XmlRpcValue,
} from '../../src/wire/xmlrpc/index.js';

interface Listing {
  readonly index: number;
  readonly leader: number;
  readonly isCommitted: boolean;
  readonly members: readonly {
    id: number;
    state: string;
    address: string;
    directory: string;
    problem: string;
  }[];
}

const blocks = Array.from({ length: 24 }, (_block, at) => Buffer.from(`block ${at}`));
const hashes = blocks.map((block) => createHash('sha256').update(block).digest('hex'));

/** The faults after which a caller asks again: an election or a promotion has come in between. */
const transient: readonly number[] = (
  ['notLeader', 'steppedDown', 'superseded', 'notHandedOver'] as const
).map((kind) => errorTable[kind].code);

describe('membership changes through XML-RPC', () => {
  let folder: string;
  /** The ports of servers 0, 1 and 2, and the one to which server 1 moves. */
  let free: number[];
  let ports: number[];
  const programs = new Map<number, Program>();

  const address = (id: number): string => `localhost:${ports[id]}`;

  async function start(id: number, size: number, flags: readonly string[] = []): Promise<Program> {
    const name = join(folder, String(ports[id]));
    writeFileSync(`${name}.txt`, clusterFileText('localhost', ports.slice(0, size)));
    const program = surfstore([
      'server',
      `${name}.txt`,
      String(id),
      '--data-dir',
      name,
      ...slowElections,
      ...flags,
    ]);
    programs.set(id, program);
    await program.firstLine(LONG_TIMEOUT_MS);
    return program;
  }

  function call(id: number, method: string, ...params: XmlRpcValue[]): Promise<ParsedValue> {
    const client = new XmlRpcClient({ host: 'localhost', port: ports[id] ?? 0, keepAlive: false });
    return client.call(`surfstore.${method}`, params, { timeoutMs: LONG_TIMEOUT_MS });
  }

  async function list(id: number): Promise<Listing> {
    const plain = (_key: string, value: unknown): unknown =>
      value instanceof Map ? Object.fromEntries(value) : value;
    return JSON.parse(JSON.stringify(await call(id, 'members'), plain)) as Listing;
  }

  /** Calls the leader that server `asked` knows, with the index of its configuration, until the call is decided. */
  function onLeader(
    asked: number,
    act: (leader: number, index: number) => Promise<ParsedValue>,
  ): Promise<unknown> {
    const attempt = async (): Promise<unknown> => {
      const { leader, index } = await list(asked);
      if (leader < 0) return undefined;
      return act(leader, index).catch((error: unknown) => {
        if (!(error instanceof XmlRpcFault)) throw error;
        const isTransient =
          transient.includes(error.faultCode) ||
          /try again|list them again|does not answer/.test(error.faultString);
        return isTransient ? undefined : error.faultString;
      });
    };
    return until('the leader decides', attempt, LONG_TIMEOUT_MS);
  }

  const change = (asked: number, method: string, id: number, value: XmlRpcValue): Promise<unknown> =>
    onLeader(asked, (leader, index) => call(leader, method, index, id, value));

  function listed(asked: number, holds: (listing: Listing) => boolean): Promise<Listing> {
    const look = (): Promise<Listing | undefined> =>
      list(asked).then((listing) => (holds(listing) ? listing : undefined));
    return until(`server ${asked} lists what is expected`, look, LONG_TIMEOUT_MS);
  }

  const allVote = ({ members, isCommitted }: Listing): boolean =>
    isCommitted && members.every(({ state }) => state === 'voter');

  async function store(through: number, from: number, to: number): Promise<void> {
    for (const block of blocks.slice(from, to)) await call(through, 'putblock', block);
    const update = (leader: number): Promise<ParsedValue> =>
      call(leader, 'updatefile', `from ${from}`, 1, hashes.slice(from, to), `request-${from}`);
    expect(await onLeader(through, update)).to.equal(true);
  }

  before(async () => {
    folder = temporaryFolder();
    free = await freePorts(4);
    ports = free.slice(0, 3);
    await start(0, 1);
  });

  after(stopEverything);

  it('serves as before while two added servers have not started, and says why they do not catch up', async () => {
    expect(await change(0, 'removeMember', 0, true)).to.include('server 0 is the only voter');
    for (const id of [1, 2]) expect(await change(0, 'addMember', id, address(id))).to.equal(true);
    await store(0, 0, 8);
    const missing = await call(0, 'getblock', 'f'.repeat(64)).catch((error: unknown) => error);
    expect(missing).to.have.property('faultCode', errorTable.blockNotFound.code);
    const { members } = await listed(
      0,
      (listing) => listing.members[2]?.problem.includes(address(2)) === true,
    );
    expect(members.map(({ state }) => state)).to.deep.equal(['voter', 'learner', 'learner']);
    expect(await change(0, 'removeMember', 2, false)).to.equal(true);
  });

  it('promotes new servers whose cluster file is longer than that of the leader', async () => {
    expect(await change(0, 'addMember', 2, address(2))).to.equal(true);
    const [first] = await Promise.all([1, 2].map((id) => start(id, 3, ['--join'])));
    await listed(0, allVote);
    await until(
      'the promotion is logged',
      () => first?.stderr.includes('this server was promoted') === true || undefined,
      LONG_TIMEOUT_MS,
    );
    await store(1, 8, 24);
  });

  it('moves a server whose old process still runs, and retires its directory', async () => {
    const old = programs.get(1);
    const before = (await listed(2, allVote)).members[1]?.directory;
    const moved = `localhost:${free[3]}`;
    expect(await change(0, 'moveMember', 1, moved)).to.equal(true);
    ports = ports.with(1, free[3] ?? 0);
    await start(1, 3, ['--join']);
    const { members } = await listed(
      2,
      (listing) => allVote(listing) && listing.members[1]?.directory !== before,
    );
    expect(members[1]?.address).to.equal(moved);
    await until(
      'the old process knows',
      () => old?.stderr.includes('this data directory was replaced') === true || undefined,
      LONG_TIMEOUT_MS,
    );
  });

  it('shrinks to the newest server, which then has every block', async () => {
    for (const id of [0, 2]) {
      expect(await change(1, 'removeMember', id, false)).to.equal(true);
      programs.get(id)?.signal('SIGKILL');
    }
    expect((await list(1)).members.map(({ id }) => id)).to.deep.equal([1]);
    expect(await call(1, 'hasblocks', hashes)).to.deep.equal(hashes);
    const metrics = await (await fetch(`http://${address(1)}/metrics`)).text();
    expect(metrics).to.include('surfstore_raft_members{state="voter"} 1').and.not.include('peer="');
  });

  it('restarts with a shorter cluster file', async () => {
    programs.get(1)?.signal('SIGKILL');
    await programs.get(1)?.closed;
    await start(1, 2);
    await listed(1, ({ leader }) => leader === 1);
    expect(await call(1, 'hasblocks', hashes)).to.deep.equal(hashes);
  });
});
