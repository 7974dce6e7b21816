import { expect } from 'chai';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, LONG_TIMEOUT_MS, slowElections, stopEverything } from '../../lab/cluster/cluster.js';
import { until } from '../../lab/cluster/waiting.js';
import { revisionOf } from '../../lab/etcd/messages.js';
import { GrpcClient } from '../../lab/etcd/rawClient.js';
import { countOf, eventRevisionsOf, grant, progressOf, put, watch } from './etcdCalls.js';

describe('the etcd API of three servers', function () {
  this.timeout(2 * LONG_TIMEOUT_MS);
  let cluster: Cluster;
  let leader: number;
  let follower: number;
  let client: GrpcClient;

  const clientOf = (id: number): GrpcClient => new GrpcClient(cluster.port(id));

  before(async () => {
    cluster = await Cluster.start(3, { flags: ['--etcd', ...slowElections] });
  });
  beforeEach(async () => {
    leader = await cluster.heal(LONG_TIMEOUT_MS);
    follower = (leader + 1) % 3;
    client = clientOf(leader);
    for (const id of cluster.ids) await countOf(clientOf(id), { key: 'k' });
  });
  after(stopEverything);

  for (const role of ['leader', 'follower'])
    it(`ends only the streams with "hasleader" on a ${role} without a majority`, async () => {
      const id = role === 'leader' ? leader : follower;
      const strict = await watch(new GrpcClient(cluster.port(id), { hasleader: 'true' }), { key: role });
      const patient = await watch(clientOf(id), { key: role });
      await cluster.crash(...cluster.others(id));
      expect(await strict.responses.next()).to.deep.equal({ failed: '14 etcdserver: no leader' });
      expect(await countOf(clientOf(id), { key: role, serializable: true })).to.equal(0);
      const revision = await put(clientOf(await cluster.heal(LONG_TIMEOUT_MS)), role);
      await patient.responses.next();
      expect(eventRevisionsOf(patient)).to.deep.equal([revision]);
    });

  it('does not go back in time when a watch resumes on a server that is behind', async () => {
    await cluster.crash(follower);
    await put(client, 'resumed');
    const seen = await put(client, 'resumed');
    const unseen = await put(client, 'resumed');
    await cluster.crash(...cluster.others(follower));
    await cluster.restore(follower);
    const stream = await watch(clientOf(follower), { key: 'resumed', start_revision: seen + 1 });
    const progress = progressOf(stream);
    await cluster.heal(LONG_TIMEOUT_MS);
    expect(await progress).to.be.at.least(seen);
    await until('an event arrives', () => eventRevisionsOf(stream).length > 0);
    expect(eventRevisionsOf(stream)).to.deep.equal([unseen]);
  });

  it('keeps a renewed lease when a deposed leader wakes up after the time to live', async () => {
    const other = clientOf(follower);
    const ID = await grant(client, 10);
    await put(client, 'renewed', '', ID);
    await put(client, 'abandoned', '', await grant(client, 10));
    const abandoned = await watch(other, { key: 'abandoned', filters: [0] });
    cluster.process(leader).signal('SIGSTOP');
    try {
      await until(
        'the younger lease expires',
        async () => {
          await other.call('Lease/LeaseKeepAlive', { ID });
          return eventRevisionsOf(abandoned).length > 0;
        },
        LONG_TIMEOUT_MS,
      );
    } finally {
      cluster.process(leader).signal('SIGCONT');
    }
    await cluster.heal(LONG_TIMEOUT_MS);
    await put(client, 'awake');
    expect(await countOf(client, { key: 'renewed' })).to.equal(1);
    // Its expiry would raise the revision during a later test.
    await client.call('Lease/LeaseRevoke', { ID });
  });

  it('does not restart the time of a lease at an election', async () => {
    const ID = await grant(client, 600);
    await sleep(4_000);
    await cluster.crash(leader);
    const { TTL } = await clientOf(await cluster.leader(LONG_TIMEOUT_MS)).call('Lease/LeaseTimeToLive', {
      ID,
    });
    expect(Number(TTL)).to.be.within(1, 596);
  });

  it('reports progress periodically to a quiet watcher that has asked for it', async () => {
    const revision = await put(client, 'elsewhere');
    const stream = await watch(client, { key: 'quiet', progress_notify: true });
    expect(revisionOf(await stream.responses.next())).to.be.at.least(revision);
  });

  it('sends no periodic progress at the revision of an event that the client has, which Go would fetch again', async () => {
    const revision = await put(client, 'seen');
    const fields = { key: 'seen', progress_notify: true };
    const stream = await watch(client, { ...fields, start_revision: revision });
    stream.send({ create_request: { ...fields, start_revision: revision + 1, watch_id: 1 } });
    stream.send({ create_request: { ...fields, key: 'quiet', watch_id: 2 } });
    const first = await stream.responses.next((message) => !('created' in message) && !('events' in message));
    expect(first).to.include({ watch_id: '2' });
  });

  it('lets a slow watcher catch up, and cancels it without a gap once compaction has passed it', async () => {
    const slow = await watch(clientOf(leader), { key: 'large' });
    const slower = await watch(clientOf(leader), { key: 'large' });
    const resumeSlow = slow.pause();
    const resumeSlower = slower.pause();
    const revisions: number[] = [];
    // More than a server retains after a compaction.
    while (revisions.length < 100) revisions.push(await put(client, 'large', 'x'.repeat(256 * 1024)));
    resumeSlow();
    const revision = await progressOf(slow);
    expect(eventRevisionsOf(slow)).to.deep.equal(revisions);
    await client.call('KV/Compact', { revision });
    resumeSlower();
    expect(await slower.responses.next(({ events }) => events === undefined)).to.include({
      canceled: true,
      compact_revision: String(revision),
    });
    const received = eventRevisionsOf(slower);
    expect(received).to.deep.equal(revisions.slice(0, received.length));
  });
});
