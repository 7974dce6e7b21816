import { writeFileSync } from 'node:fs';
import { expect } from 'chai';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFile,
} from '../../lab/cluster/cluster.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';
import { GrpcClient } from '../../lab/etcd/rawClient.js';
import { put } from './etcdCalls.js';

describe('the state of a server, in the etcd API', () => {
  const STATE_BYTES_MAX = 1024 * 1024;
  const SERVING = 1;
  const NOT_SERVING = 2;
  const SERVICE_UNKNOWN = 3;
  const peer = newToken();
  const token = newToken();
  const revoked = newToken();
  let cluster: Cluster;
  let leader: number;
  let tokens: string;
  let client: GrpcClient;
  let anonymous: GrpcClient;

  async function health(query = ''): Promise<object> {
    const response = await fetch(`http://127.0.0.1:${cluster.port(leader)}/health${query}`);
    return { status: response.status, ...((await response.json()) as object) };
  }

  before(async () => {
    tokens = temporaryFile('tokens', `peer ${peer}\nwrite ${token}\nwrite ${revoked}\n`);
    cluster = await Cluster.start(2, {
      flags: ['--etcd', '--tokens', tokens, '--state-bytes-max', String(STATE_BYTES_MAX), ...slowElections],
      inProcess: true,
    });
    leader = await cluster.leader(LONG_TIMEOUT_MS);
    client = new GrpcClient(cluster.port(leader), { token });
    anonymous = new GrpcClient(cluster.port(leader));
  });
  after(stopEverything);

  async function hook(server: number, name: 'crash' | 'restore'): Promise<void> {
    const response = await fetch(`http://127.0.0.1:${cluster.port(server)}/RPC2`, {
      method: 'POST',
      headers: { Authorization: `Bearer ${peer}` },
      body: `<methodCall><methodName>${name}</methodName></methodCall>`,
    });
    expect(await response.text()).to.include('<boolean>1</boolean>');
  }

  it('has a size above 0 even if the store is empty, a quota, and a storage version', async () => {
    expect(await client.call('Maintenance/Status')).to.include({
      dbSize: '1',
      dbSizeInUse: '1',
      dbSizeQuota: String(STATE_BYTES_MAX),
      storageVersion: '3.5.0',
    });
  });

  it('is unhealthy while the store is full, unless that alarm is excluded', async () => {
    await put(client, 'large', 'x'.repeat(0.96 * STATE_BYTES_MAX));
    expect(await health()).to.deep.equal({ status: 503, health: 'false', reason: 'ALARM NOSPACE' });
    expect(await health('?exclude=CORRUPT&exclude=NOSPACE')).to.deep.equal({ status: 200, health: 'true' });
    await client.call('KV/DeleteRange', { key: 'large' });
    expect(await health()).to.deep.equal({ status: 200, health: 'true' });
  });

  describe('without a majority', () => {
    before(() => put(client, 'turns on the history'));
    beforeEach(() => hook(1 - leader, 'crash'));
    afterEach(() => hook(1 - leader, 'restore'));

    it('is healthy only for a serializable check', async () => {
      expect(await health()).to.deep.equal({ status: 503, health: 'false', reason: 'RAFT NO LEADER' });
      expect(await health('?serializable=true')).to.deep.equal({ status: 200, health: 'true' });
    });

    it('refuses calls that require a leader at once, also on the leader', async () => {
      const readiness = `http://127.0.0.1:${cluster.port(leader)}/readyz`;
      await until('the loss of the majority', async () => !(await fetch(readiness)).ok);
      const strict = new GrpcClient(cluster.port(leader), { token, hasleader: 'true' });
      const request = { create_request: { key: 'strict' } };
      expect((await strict.call('Watch/Watch', request)).failed).to.equal('14 etcdserver: no leader');
      expect((await strict.call('KV/Put', { key: 'strict' })).failed).to.equal('14 etcdserver: no leader');
      expect(await client.call('Watch/Watch', request)).to.include({ created: true });
      const waiting = client.call('KV/Put', { key: 'patient' });
      await hook(1 - leader, 'restore');
      expect(await waiting).to.have.keys('header');
    });

    it('lists the members at once, but makes a linearizable listing wait', async () => {
      const { responses } = anonymous.begin('Cluster/MemberList', { linearizable: true });
      expect((await anonymous.call('Cluster/MemberList'))['members']).to.have.length(2);
      expect(responses.all).to.deep.equal([]);
      await hook(1 - leader, 'restore');
      expect((await responses.next())['members']).to.have.length(2);
    });

    it('does not deny a waiting write whose token is revoked, because the write may take effect', async () => {
      const lastIndex = async (): Promise<string | undefined> => {
        const headers = { Authorization: `Bearer ${peer}` };
        const metrics = await fetch(`http://127.0.0.1:${cluster.port(leader)}/metrics`, { headers });
        return /^surfstore_raft_last_index .*/m.exec(await metrics.text())?.[0];
      };
      const before = await lastIndex();
      const writing = new GrpcClient(cluster.port(leader), { token: revoked }).call('KV/Put', { key: 'k' });
      await until('the entry', async () => (await lastIndex()) !== before, LONG_TIMEOUT_MS);
      writeFileSync(tokens, `peer ${peer}\nwrite ${token}\n`);
      expect((await writing).failed).to.equal('14 etcdserver: request timed out');
      await hook(1 - leader, 'restore');
      // A read need not wait for an uncommitted entry, but a later write commits that entry too.
      await put(client, 'later');
      expect(await client.call('KV/Range', { key: 'k' })).to.include({ count: '1' });
    });
  });

  describe('across a crash', () => {
    it('is reported by the health service of gRPC, without a token', async () => {
      expect(await anonymous.call('Health/Check')).to.deep.equal({ status: SERVING });
      expect((await anonymous.call('Health/Check', { service: 'other' })).failed).to.equal(
        '5 unknown service',
      );
      expect(await anonymous.call('Health/Watch', { service: 'other' })).to.deep.equal({
        status: SERVICE_UNKNOWN,
      });
      const { responses } = anonymous.begin('Health/Watch', {});
      expect(await responses.next()).to.deep.equal({ status: SERVING });
      await hook(leader, 'crash');
      expect(await responses.next()).to.deep.equal({ status: NOT_SERVING });
      expect(await anonymous.call('Health/Check')).to.deep.equal({ status: NOT_SERVING });
      expect(await health('?serializable=true')).to.include({ status: 503 });
      await hook(leader, 'restore');
      expect(await responses.next()).to.deep.equal({ status: SERVING });
    });
  });
});
