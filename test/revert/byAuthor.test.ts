import { expect } from 'chai';
import { Cluster, stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { Prng } from '../../lab/kit/prng.js';
import { type Client, connect, MetadataClient, type NameSpace, type Step } from '../../src/client/index.js';

const SEED = Number(process.env['SEED'] ?? 1);
const HISTORIES = Number(process.env['HISTORIES'] ?? 60);
const AUTHORS = ['ann', 'bob', 'ci'];
const NAMES = ['a', 'b', 'c', 'd/e', 'd/f'];

/** A version of a name. Without content, the name does not exist. */
interface Version {
  readonly revision: number;
  readonly author: string;
  readonly content?: string | undefined;
  readonly lease?: string | undefined;
}

const isSame = (one?: Version, other?: Version) =>
  one?.content === other?.content && (one?.lease === undefined) === (other?.lease === undefined);
const isPermanent = (version?: Version) => version?.content !== undefined && version.lease === undefined;

/** What `revert --by` does to one name, in the words of the manual. */
function model(versions: readonly Version[], to: number, by: string, deleteNewer: boolean) {
  const own = [...versions.entries()].flatMap(([at, { author, revision }]) =>
    author === by && revision > to ? at : [],
  );
  let first = own.pop();
  if (first === undefined) return {};
  const left = versions[first];
  for (const earlier of own.reverse()) {
    if (!isSame(versions[earlier], versions[first - 1])) break;
    first = earlier;
  }
  const target = versions[first - 1];
  const now = versions.at(-1);
  if (now !== left && isSame(target, now)) return now?.lease === undefined ? {} : { action: 'skip' };
  if (!isSame(left, now))
    return {
      action: now?.lease === undefined || isPermanent(target) || isPermanent(left) ? 'failed' : 'skip',
    };
  if (now?.lease !== undefined) return { action: 'skip', isIncomplete: isPermanent(target) };
  if (target?.lease !== undefined) return { action: isPermanent(now) ? 'failed' : 'skip' };
  if (target?.content === now?.content) return {};
  if (target?.content !== undefined) return { action: 'restore', content: target.content };
  return { action: deleteNewer ? 'delete' : 'keep' };
}

describe(`revert --by, against a model (SEED=${SEED})`, function () {
  this.timeout(this.timeout() + 1_000 * HISTORIES);
  const clients = new Map<string, Client>();
  const revokers = new Map<string, MetadataClient>();
  let admin: MetadataClient;

  before(async () => {
    const [peer = '', ...tokens] = ['peer', ...AUTHORS].map(newToken);
    const lines = [`peer ${peer}`, ...AUTHORS.map((name, at) => `write ${tokens[at] ?? ''} ${name}`)];
    const flags = ['--tokens', temporaryFile('tokens', lines.join('\n'))];
    const cluster = await Cluster.start(1, { flags, inProcess: true });
    admin = new MetadataClient(cluster.addresses, { token: peer });
    await admin.keepHistory({ files_bytes: 2 ** 24, keys_bytes: 2 ** 24 });
    for (const [at, name] of AUTHORS.entries()) {
      clients.set(name, connect(cluster.addresses, { token: tokens[at] }));
      revokers.set(name, new MetadataClient(cluster.addresses, { token: tokens[at] }));
    }
  });
  after(async () => {
    for (const client of [admin, ...clients.values(), ...revokers.values()]) client.close();
    await stopEverything();
  });

  async function play(seed: number, actions: Set<string>): Promise<void> {
    const prng = new Prng(seed);
    const of: NameSpace = seed % 2 === 0 ? 'keys' : 'files';
    const prefix = `${seed}/`;
    const history = new Map(NAMES.map((name) => [prefix + name, [] as Version[]]));
    const current = (name: string) => history.get(name)?.at(-1);
    const existing = () => [...history.keys()].filter((name) => current(name)?.content !== undefined);
    const moments = [(await admin.getHistory()).revision];
    for (let turn = 0; turn < 25; turn += 1) {
      const author = prng.pick(AUTHORS);
      const client = clients.get(author) ?? expect.fail();
      const changes = new Map<string, Pick<Version, 'content' | 'lease'>>();
      const leases = existing().flatMap((name) => current(name)?.lease ?? []);
      const free = [...history.keys()].filter((name) => !existing().includes(name));
      if (turn > 3 && prng.chance(0.25)) {
        const to = prng.pick(moments);
        const by = prng.pick(AUTHORS);
        const deleteNewer = prng.chance(0.5);
        const wanted = [...history].map(([name, versions]) => ({
          name,
          ...model(versions, to, by, deleteNewer),
        }));
        const result = await client
          .revert(prefix, { of, prefix: true, to, by, deleteNewer })
          .catch((error: unknown) => {
            expect(String(error)).to.match(/there is no|no change since/);
            return { names: [], isComplete: true };
          });
        const listed = wanted.flatMap(({ name, action }) =>
          action === undefined ? [] : `${name} ${action}`,
        );
        expect(
          result.names.map(({ name, action }) => `${name} ${action}`),
          `seed ${seed}, turn ${turn}`,
        ).to.have.members(listed);
        expect(result.isComplete).to.equal(
          wanted.every(({ action, isIncomplete }) => action !== 'failed' && !isIncomplete),
        );
        for (const { name, action = 'none', content } of wanted) {
          actions.add(action);
          if (action === 'restore' || action === 'delete') changes.set(name, { content });
        }
      } else if (of === 'files' && existing().length > 0 && free.length > 0 && prng.chance(0.2)) {
        const from = prng.pick(existing());
        const to = prng.pick(free);
        await client.files.move(from, to);
        changes.set(to, { content: current(from)?.content }).set(from, {});
      } else if (leases.length > 0 && prng.chance(0.3)) {
        const id = prng.pick(leases);
        await revokers.get(author)?.revokeLease(id);
        for (const name of existing()) if (current(name)?.lease === id) changes.set(name, {});
      } else {
        const lease = of === 'keys' && prng.chance(0.15) ? (await admin.grantLease(600_000)).id : undefined;
        const steps = prng
          .shuffle([...history.keys()])
          .slice(0, prng.between(1, 3))
          .map((name): Step => {
            // Few contents, so that a name often has its target value by chance.
            const content =
              existing().includes(name) && prng.chance(0.3) ? undefined : prng.pick(['x', 'y', 'z']);
            changes.set(name, content === undefined ? {} : { content, lease });
            if (content === undefined)
              return of === 'keys' ? { key: name, delete: true } : { file: name, delete: true };
            return of === 'keys'
              ? { key: name, value: [content], ...(lease && { lease }) }
              : { file: name, hashlist: [content] };
          });
        await client.transact(steps);
      }
      const { revision, [of]: records } = await admin.getRecords({ [of]: [...history.keys()] });
      for (const [name, change] of changes) history.get(name)?.push({ revision, author, ...change });
      moments.push(revision);
      const stored = records.map((record) =>
        String(
          'value' in record
            ? JSON.stringify(record.value)
            : 'hashlist' in record && JSON.stringify(record.hashlist),
        ),
      );
      expect(
        stored.map((text) => /[xyz]/.exec(text)?.[0]),
        `seed ${seed}, turn ${turn}`,
      ).to.deep.equal([...history.keys()].map((name) => current(name)?.content));
    }
  }

  it('agrees on histories of three authors with transactions, moves, leases and earlier reverts', async () => {
    const actions = new Set<string>();
    for (let at = 0; at < HISTORIES; at += 1) await play(SEED + at, actions);
    expect([...actions]).to.have.members(['none', 'restore', 'delete', 'keep', 'skip', 'failed']);
  });
});
