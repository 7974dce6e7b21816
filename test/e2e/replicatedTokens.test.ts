import { chmodSync } from 'node:fs';
import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, atEnd, stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { outcomeOf, RawGrpc } from '../../lab/cluster/rawGrpc.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';
import { MetadataClient, connect, type Client } from '../../src/client/index.js';
import type { ServerSample } from '../../src/protocol/sample.js';
import { digestOfToken } from '../../src/util/tokenDigest.js';
import { GRPC } from '../../src/wire/grpc/status.js';
import { type ParsedValue, XmlRpcClient, type XmlRpcValue } from '../../src/wire/xmlrpc/index.js';

const PEER = newToken();
const IN_FILE = newToken();
const HASHED = newToken();
const DAY_MS = 24 * 60 * 60 * 1000;

describe('the tokens of a cluster', () => {
  let cluster: Cluster;
  let operator: Client;

  before(async () => {
    const lines = [
      `peer ${PEER} servers`,
      `write ${IN_FILE} old`,
      `read,sha256=${digestOfToken(HASHED)}`,
      'monitor *',
    ];
    const file = temporaryFile('tokens', lines.join('\n'));
    chmodSync(file, 0o600);
    cluster = await Cluster.start(3, { flags: ['--etcd', '--tokens', file], durable: true, inProcess: true });
    operator = connect({ servers: cluster.servers, token: PEER, deadlineMs: LONG_TIMEOUT_MS });
    atEnd(() => operator.close());
  });
  after(stopEverything);

  async function add(name: string, permissions = 'write', expires_at?: number): Promise<string> {
    const token = newToken();
    await operator.tokens.add([
      { digest: digestOfToken(token), name, permissions, ...(expires_at !== undefined && { expires_at }) },
    ]);
    return token;
  }
  const revoke = (token: string): Promise<void> => operator.tokens.remove([digestOfToken(token)]);

  /** The status and the body; the status is 0 if the connection was cut. */
  async function ask(id: number, token: string, line: string, body?: object): Promise<string> {
    const [method = '', path = ''] = line.split(' ');
    const headers = { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' };
    try {
      const response = await fetch(`http://127.0.0.1:${cluster.port(id)}${path}`, {
        method,
        headers,
        ...(body && { body: JSON.stringify(body) }),
      });
      return `${response.status} ${await response.text()}`;
    } catch {
      return '0 cut';
    }
  }
  /** The first answer that is final. */
  const settled = (...args: Parameters<typeof ask>): Promise<string> =>
    until(
      'an answer',
      () => ask(...args).then((text) => (/^(?:0|503) /.test(text) ? undefined : text)),
      LONG_TIMEOUT_MS,
    );

  function call(
    id: number,
    method: string,
    params: XmlRpcValue[],
    token = PEER,
    headers = {},
  ): Promise<ParsedValue> {
    const client = new XmlRpcClient({
      host: '127.0.0.1',
      port: cluster.port(id),
      keepAlive: false,
      credentials: { token: () => token },
      headers,
    });
    return client.call(`surfstore.${method}`, params, { timeoutMs: LONG_TIMEOUT_MS });
  }

  async function whileCutOff(action: (id: number) => Promise<void>): Promise<number> {
    const [id = 0] = cluster.others(await cluster.leader(LONG_TIMEOUT_MS));
    await call(id, 'makeUnreachableFrom', [cluster.others(id)]);
    await action(id).finally(() => call(id, 'makeUnreachableFrom', [[]]));
    return id;
  }

  it('work at once on every server and in every transport, until they are revoked', async () => {
    const token = await add('laptop');
    const key = btoa('k');
    for (const id of cluster.ids) {
      const grpc = new RawGrpc(cluster.port(id));
      const fresh = await add('fresh');
      expect((await grpc.call('KV/Put', { key }, { token: fresh })).code).to.equal(GRPC.ok);
      expect((await grpc.call('Auth/Authenticate', { password: await add('fresh') })).code).to.equal(GRPC.ok);
      expect(await settled(id, await add('fresh'), 'POST /v3/kv/range', { key })).to.match(/^200 /);
      expect(await settled(id, await add('fresh'), 'GET /ui/')).to.match(/^200 /);
      expect(await call(id, 'ping', [], await add('fresh'))).to.equal(true);
      expect(await settled(id, token, 'PUT /values/k', {})).to.match(/^20\d /);
      expect(await settled(id, newToken(), 'GET /keys')).to.match(/^401 .*does not know/);
      expect((await grpc.call('KV/Range', { key }, { token: newToken() })).code).to.equal(
        GRPC.unauthenticated,
      );
    }
    await revoke(token);
    await operator.tokens.add([{ digest: digestOfToken(token), name: 'again', permissions: 'write' }]);
    for (const id of cluster.ids) {
      expect(await settled(id, token, 'GET /values/k')).to.match(/^401 .*was revoked/);
      const login = await new RawGrpc(cluster.port(id)).call('Auth/Authenticate', { password: token });
      expect(login.code).to.equal(GRPC.invalidArgument);
    }
  });

  it('stay revoked at a server that was down, although every file still has the line', async () => {
    const [id = 0] = cluster.others(await cluster.leader(LONG_TIMEOUT_MS));
    await cluster.takeDown(id);
    await revoke(IN_FILE);
    await cluster.restart(id);
    expect(await settled(id, IN_FILE, 'PUT /values/stolen', {})).to.match(/^401 .*was revoked/);
    expect(await settled(id, IN_FILE, 'GET /keys')).to.match(/^401 /);
    expect(await settled(id, PEER, 'GET /values/stolen')).to.match(/^404 /);
  });

  it('cannot write or renew through a server that has not heard of their revocation', async () => {
    const token = await add('thief');
    const lease = await cluster.connect(MetadataClient, { token }).grantLease(600_000);
    for (const id of cluster.ids) await settled(id, token, 'GET /keys');
    const id = await whileCutOff(async (id) => {
      await revoke(token);
      const answers = await Promise.all([
        ask(id, token, 'PUT /values/late?timeout_ms=300', {}),
        ask(id, token, 'GET /keys?timeout_ms=300'),
        ask(id, token, 'POST /leases/renew', { id: lease.id, timeout_ms: 300 }),
      ]);
      for (const answer of answers) expect(answer).to.match(/^503 /);
    });
    expect(await settled(id, PEER, 'GET /values/late')).to.match(/^404 /);
  });

  it('see no later name in the logs that such a server fetches from its peers', async () => {
    const token = await add('thief');
    for (const id of cluster.ids) await settled(id, token, 'GET /keys');
    await whileCutOff(async (id) => {
      await revoke(token);
      await call(await cluster.leader(LONG_TIMEOUT_MS), 'updatefile', ['later', 1, ['h']]);
      expect(await ask(id, PEER, 'GET /ui/logs')).to.include('later');
      expect(await ask(id, token, 'GET /ui/logs'))
        .to.match(/^200 /)
        .and.not.include('later');
    });
  });

  it('lose their watches before a later change is delivered, also where both arrive together', async () => {
    const token = await add('watcher');
    const key = btoa('secret');
    const streams = await Promise.all(
      cluster.ids.map((id) => new RawGrpc(cluster.port(id)).watch({ key }, { token })),
    );
    const outcomes = Promise.all(streams.map(outcomeOf));
    const { cursor } = JSON.parse(
      (await settled(0, token, 'POST /feed', { of: 'keys', name: 'secret' })).slice(4),
    ) as { cursor: string };
    const polls = Promise.all(
      cluster.ids.map((id) =>
        ask(id, token, 'POST /feed', { of: 'keys', name: 'secret', cursor, wait_ms: 600_000 }),
      ),
    );
    await whileCutOff(async () => {
      await revoke(token);
      await cluster
        .connect(MetadataClient, { token: PEER, deadlineMs: LONG_TIMEOUT_MS })
        .transact([{ key: 'secret', value: 'hunter2' }]);
    });
    for (const { code, body } of await outcomes) {
      expect(body.toString()).not.to.include('hunter2');
      expect(code).to.equal(GRPC.unauthenticated);
    }
    for (const answer of await polls) expect(answer).not.to.match(/^200 /);
  });

  it('are not called wrong by a server that is cut off, which still refuses a wrong peer at once', async () => {
    let token = '';
    const id = await whileCutOff(async (id) => {
      token = await add('newcomer');
      const grpc = new RawGrpc(cluster.port(id));
      const failure = (headers = {}): Promise<string> =>
        call(id, 'ping', [], token, headers).then(String, String);
      const [http, gateway, range, login, xmlrpc, asPeer] = await Promise.all([
        ask(id, token, 'GET /keys'),
        ask(id, token, 'POST /v3/kv/range', { key: btoa('k') }),
        grpc.call('KV/Range', { key: btoa('k') }, { token }),
        grpc.call('Auth/Authenticate', { password: token }),
        failure(),
        failure({ 'surfstore-recipient': String(id) }),
      ]);
      expect(http).to.match(/^503 noLeader: /);
      expect(gateway).to.match(/^503 /);
      expect([range.code, login.code]).to.deep.equal([GRPC.unavailable, GRPC.unavailable]);
      expect(xmlrpc).to.include('noLeader');
      expect(asPeer).to.include('notAllowed');
      const client = cluster.connect(MetadataClient, { token, deadlineMs: LONG_TIMEOUT_MS });
      expect(await client.transact([{ key: 'new', value: 1 }])).to.include({ applied: true });
    });
    expect(await settled(id, token, 'GET /keys')).to.match(/^200 /);
  });

  it('keep their permissions, and a backup token changes nothing', async () => {
    const limited = await add('app', 'write:keys=app/');
    const backup = await add('backup', 'backup');
    expect(await settled(0, limited, 'PUT /values/app%2Fa', {})).to.match(/^20\d /);
    expect(await settled(0, limited, 'PUT /values/b', {})).to.match(/^403 /);
    expect(await settled(0, backup, 'GET /admin/backup')).to.match(/^200 /);
    expect(await settled(0, backup, 'POST /history/changes', {})).to.match(/^200 /);
    expect(await settled(0, backup, 'POST /blocks/stored?any=1', { hashes: [] })).to.match(/^200 /);
    expect(await settled(0, backup, 'DELETE /values/k')).to.match(/^403 /);
    expect(await settled(0, await add('w'), 'GET /admin/backup')).to.match(/^403 /);
  });

  it('say that they have expired, and cause a warning before that if they are in use', async () => {
    expect(await settled(0, await add('late', 'read', 1), 'GET /keys')).to.match(/^401 .*has expired/);
    await add('unused', 'read', Date.now() + DAY_MS);
    await settled(0, await add('soon', 'read', Date.now() + 13 * DAY_MS), 'GET /keys');
    await settled(0, await add('later', 'read', Date.now() + 15 * DAY_MS), 'GET /keys');
    const { concerns } = JSON.parse((await call(0, 'sample', [])) as string) as ServerSample;
    expect(concerns.expiringTokens?.map(({ name }) => name)).to.deep.equal(['soon']);
  });

  it('are listed with the lines of the files, and with uses that survive a restart', async () => {
    const token = await add('listed');
    const before = Date.now();
    await settled(2, token, 'GET /keys');
    await revoke(IN_FILE);
    await cluster.takeDown(2);
    expect((await operator.tokens.list()).unanswered).to.include(2);
    await cluster.restart(2);
    const { tokens, replicated } = await until(
      'all servers answer',
      () => operator.tokens.list().then((list) => (list.unanswered.length === 0 ? list : undefined)),
      LONG_TIMEOUT_MS,
    );
    const named = (name: string): (typeof tokens)[number] | undefined =>
      tokens.find((each) => each.name === name);
    expect(replicated).to.equal(true);
    expect(named('listed')).to.deep.include({ in_cluster: true, in_files_of: [], revoked: false });
    expect(named('listed')?.last_used_at).to.be.at.least(before);
    expect(named('old')).to.deep.include({ in_cluster: false, in_files_of: [0, 1, 2], revoked: true });
    expect(named(''))
      .to.include({ digest: digestOfToken(HASHED), permissions: 'read' })
      .and.not.to.have.property('last_used_at');
    expect(named('*')).to.include({ permissions: 'monitor' }).and.not.to.have.property('digest');
    expect(await call(0, 'gettokens', [new Map()])).to.be.instanceOf(Map);
  });

  it('never include a peer, and are validated', async () => {
    const valid = { digest: digestOfToken(newToken()), name: 'a', permissions: 'read' };
    for (const wrong of [
      { permissions: 'peer' },
      { digest: digestOfToken(PEER) },
      { digest: 'ab' },
      { name: 'a\nb' },
      { expires_at: -1 },
      { expires: 1 },
    ])
      expect(
        await settled(0, PEER, 'POST /tokens/add', { tokens: [{ ...valid, ...wrong }] }),
        JSON.stringify(wrong),
      ).to.match(/^400 /);
    for (const digests of [[digestOfToken(PEER)], [], [PEER], 'x'])
      expect(await settled(0, PEER, 'POST /tokens/remove', { digests }))
        .to.match(/^400 /)
        .and.not.to.include(PEER);
    const open = await Cluster.start(1, { inProcess: true });
    const token = new Map(Object.entries(valid));
    expect((await open.faultOf(0, 'addtokens', [new Map([['tokens', [token]]])])).faultString).to.include(
      '--tokens FILE',
    );
  });

  it('get a bounded number of series in the metrics', async () => {
    const tokens = Array.from({ length: 250 }, () => newToken());
    await operator.tokens.add(
      tokens.map((token, at) => ({ digest: digestOfToken(token), name: `n${at}`, permissions: 'read' })),
    );
    for (const token of tokens) await settled(1, token, 'GET /livez');
    const series = (await settled(1, PEER, 'GET /metrics')).match(/^surfstore_token_requests_total\{.*/gm);
    expect(series?.length).to.be.within(150, 201);
    expect(series?.join()).to.include('(other)');
  });
});
