import { expect } from 'chai';
import { Cluster, stopEverything, temporaryFile, temporaryFolder } from '../../lab/cluster/cluster.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { MetadataClient, type Step } from '../../src/client/index.js';
import { runScriptInProcess } from './shell.js';

/** One server with history for a suite. Scripts use a token that is limited to `app/`, unless they run `admin`. */
export class HistoryServer {
  client!: MetadataClient;
  folder = '';
  port = 0;
  env: Record<string, string> = {};

  constructor() {
    before(async () => {
      const peer = newToken();
      const limited = newToken();
      const tokens = temporaryFile('tokens', `peer ${peer}\nwrite:files=app/,write:keys=app/ ${limited}\n`);
      const cluster = await Cluster.start(1, { flags: ['--tokens', tokens], inProcess: true });
      this.port = cluster.port(0);
      this.env = { SURFSTORE_CLUSTER: cluster.configFile, SURFSTORE_TOKEN: limited, ADMIN_TOKEN: peer };
      this.client = new MetadataClient(cluster.addresses, { token: peer });
    });
    beforeEach(async () => {
      this.folder = temporaryFolder();
      await this.client.keepHistory({ files_bytes: 2 ** 20, keys_bytes: 2 ** 20 });
    });
    after(async () => {
      this.client.close();
      await stopEverything();
    });
  }

  run(script: string): ReturnType<typeof runScriptInProcess> {
    const admin = 'admin() { SURFSTORE_TOKEN=$ADMIN_TOKEN surfstore "$@"; }';
    return runScriptInProcess(`set -e; ${admin}; ${script}`, { cwd: this.folder, env: this.env });
  }

  /** The output of a script that must succeed without a warning. */
  async output(script: string): Promise<string> {
    const { status, stdout, stderr } = await this.run(script);
    expect({ status, stderr }).to.deep.equal({ status: 0, stderr: '' });
    return stdout;
  }

  async expectFailure(script: string, code: number, message: string): Promise<void> {
    const { status, stderr } = await this.run(script);
    expect(stderr).to.include(message);
    expect(status).to.equal(code);
  }

  /** Returns the revision of the write. */
  async write(...steps: readonly Step[]): Promise<number> {
    const outcome = await this.client.transact(steps);
    if (!outcome.applied) throw new Error(`step ${outcome.failed} has failed`);
    return outcome.revision;
  }

  async revision(): Promise<number> {
    return (await this.client.getHistory()).revision;
  }

  async values(...keys: readonly string[]): Promise<unknown[]> {
    return (await this.client.getRecords({ keys })).keys.map((record) =>
      'value' in record ? record.value : undefined,
    );
  }
}
