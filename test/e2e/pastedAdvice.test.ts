import { expect } from 'chai';
import { type Cluster, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { MetadataClient } from '../../src/client/index.js';
import { ADVICE_CASES } from './adviceCases.js';
import { startCluster } from './adviceClusters.js';
import { runScriptInProcess } from './shell.js';

describe('advice that is pasted into a shell whose default cluster is another', () => {
  let named: Cluster;
  let other: Cluster;
  let namedClient: MetadataClient;
  let otherClient: MetadataClient;

  before(async () => {
    [named, other] = await Promise.all([startCluster(), startCluster()]);
    namedClient = named.connect(MetadataClient);
    otherClient = other.connect(MetadataClient);
    // Advice that went to this cluster would replace the file, or change the budgets.
    await otherClient.transact([{ file: 'report', hashlist: ['h'] }]);
    await otherClient.keepHistory({ files_bytes: 2 ** 19, keys_bytes: 0, files_for_ms: 0 });
  });
  beforeEach(() =>
    namedClient.keepHistory({ files_bytes: 2 ** 20, keys_bytes: 2 ** 20, files_for_ms: 3_600_000 }),
  );
  after(stopEverything);

  async function stateOfDefault(): Promise<unknown> {
    const { files, keys, files_for_ms: retentionMs } = await otherClient.getHistory();
    const pages = await Promise.all((['files', 'keys'] as const).map((of) => otherClient.getChanges({ of })));
    return [files.bytes_max, keys.bytes_max, retentionMs, ...pages.map(({ records }) => records)];
  }

  for (const {
    title,
    start,
    before = '',
    typed,
    status,
    advice,
    paste = String,
    check,
    output,
  } of ADVICE_CASES)
    it(`works after ${title}`, async () => {
      const cluster = (await start?.()) ?? named;
      const [free, otherFree] = await freePorts(2);
      const env = {
        SURFSTORE_CLUSTER: other.configFile,
        NAMED: cluster.configFile,
        NAMED_DATA: cluster.dataDir(0),
        NAMED_PORT: String(cluster.port(0)),
        FREE_PORT: String(free),
        OTHER_FREE_PORT: String(otherFree),
      };
      const cwd = temporaryFolder();
      const run = async (script: string, expected: number): Promise<{ stdout: string; all: string }> => {
        const { status, stdout, stderr } = await runScriptInProcess(`set -e; umask 022; ${script}`, {
          cwd,
          env,
        });
        expect(status, `${script}\n${stdout}${stderr}`).to.equal(expected);
        return { stdout, all: stderr + stdout };
      };
      const untouched = await stateOfDefault();
      await run(before, 0);
      const { all: message } = await run(typed, status);
      expect(message).to.match(advice);
      const { stdout } = await run(`${paste(advice.exec(message)?.[1] ?? '')}\n${check}`, 0);
      expect(await stateOfDefault()).to.deep.equal(untouched);
      expect(stdout).to.match(output);
      if (cluster !== named) await cluster.takeDown(...cluster.running);
    });
});
