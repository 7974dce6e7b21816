import { expect } from 'chai';
import { Cluster, stopEverything } from '../../lab/cluster/cluster.js';
import { runScript } from './shell.js';

describe('blocks gc right after a deletion', () => {
  let cluster: Cluster;
  const run = (script: string) => runScript(script, { env: { SURFSTORE_CLUSTER: cluster.configFile } });

  beforeEach(async () => {
    cluster = await Cluster.start(1, { durable: true });
    expect((await run('echo thesis | surfstore put - a && surfstore rm a')).status).to.equal(0);
  });
  afterEach(stopEverything);

  async function expectUndo(): Promise<void> {
    const { stdout, stderr } = await run('surfstore undelete a >&2 && surfstore cat a');
    expect(stdout, stderr).to.equal('thesis\n');
  }

  it('keeps its undo in a new durable cluster', async () => {
    const collected = await run('surfstore blocks gc --grace 0s');
    await expectUndo();
    expect(collected).to.include({ status: 0, stderr: '' });
  });

  it('is counted without a retention time in a dry run', async () => {
    const { status, stdout } = await run(
      'surfstore history keep --files-for 0s; surfstore blocks gc --dry-run',
    );
    expect(status).to.equal(0);
    expect(stdout).to.include('would discard 1 old version');
    await expectUndo();
  });

  it('is refused without a retention time, by the command and by the server', async () => {
    await run('surfstore history keep --files-for 0s');
    const { status, stderr } = await run('surfstore blocks gc --grace 0s');
    expect(status).to.equal(1);
    expect(stderr).to.include('--discard-versions');
    const step = (body: object): Promise<Response> =>
      fetch(`http://127.0.0.1:${cluster.port(0)}/blocks/collection`, {
        method: 'POST',
        headers: { 'Content-Type': 'application/json' },
        body: JSON.stringify({ collection: 'collection', epoch: 2, grace_ms: 0, ...body }),
      });
    for (const name of ['begin', 'raise']) expect((await step({ step: name })).status).to.equal(200);
    expect(await (await step({ step: 'sweep' })).text()).to.include('files have no retention time');
    await expectUndo();
  });
});
