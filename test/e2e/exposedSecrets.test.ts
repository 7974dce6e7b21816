import { expect } from 'chai';
import { chmodSync, mkdirSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { callSurfstore, InProcessServer } from '../../lab/cluster/inProcess.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore } from '../../lab/cluster/program.js';
import { clientCertificateExpiry } from '../../src/certs/clientCertificates.js';

describe('the secrets and certificates of a server', () => {
  let folder: string;
  let tokens: string;

  /** Why a server does not start, or `started`. */
  async function outcomeOf(...args: string[]): Promise<string> {
    const server = new InProcessServer(args);
    return server.ready.then(() => 'started', String).finally(() => server.kill());
  }

  beforeEach(async () => {
    const directory = temporaryFolder();
    const [port] = await freePorts(1);
    await surfstore(['setup', directory, `localhost:${port}`]).output();
    folder = join(directory, 'servers');
    tokens = join(folder, 'tokens');
  });
  afterEach(stopEverything);

  it('may be shared with a group, as a systemd credential is, but not with all users', async () => {
    for (const path of [tokens, join(folder, 'tls', 'tls.key')]) {
      chmodSync(path, 0o644);
      expect(await outcomeOf(folder, '0')).to.include(`chmod o-rw ${path}`);
      chmodSync(path, 0o440);
      expect(await outcomeOf(folder, '0')).to.equal('started');
    }
  });

  it('may have the default mode of a Kubernetes Secret', async () => {
    const mounted = '..2030_01_31_12_00_00.1';
    mkdirSync(join(folder, mounted));
    chmodSync(tokens, 0o644);
    renameSync(tokens, join(folder, mounted, 'tokens'));
    symlinkSync(mounted, join(folder, '..data'));
    symlinkSync('..data/tokens', tokens);
    expect(await outcomeOf(folder, '0')).to.equal('started');
  });

  it('do not stop a running server by their mode, but health says that a restart would fail', async () => {
    await new InProcessServer([folder, '0']).ready;
    await callSurfstore(['health', folder, '--wait', '60s']).output();
    chmodSync(tokens, 0o644);
    const health = callSurfstore(['health', folder]);
    expect(await health.closed).to.equal(1);
    expect(health.stdout).to.match(/would refuse to start.*chmod o-rw/);
    await callSurfstore(['kv', 'set', folder, 'key', 'value']).output();
  });

  it('cross the network in plain text only with --allow-plain', async () => {
    const args = [join(folder, 'cluster.txt'), '0', '--in-memory', '--tokens', tokens];
    expect(await outcomeOf(...args)).to.equal('started');
    expect(await outcomeOf(...args, '--bind', '0.0.0.0')).to.match(/add --tls DIR.*add --allow-plain/);
    expect(await outcomeOf(...args, '--bind', '0.0.0.0', '--allow-plain')).to.equal('started');
  });

  it('are valid in five years, also those of clients', async () => {
    await surfstore(['certs', folder, '--client', 'kube']).output();
    expect(clientCertificateExpiry(folder, 'kube')).to.be.above(Date.now() + 5 * 366 * 86_400_000);
    expect(clientCertificateExpiry(folder, 'unknown')).to.equal(undefined);
  });

  it('cause a warning in the log 60 days before their end, with the command', async () => {
    await surfstore(['certs', folder, '--renew', '--days', '60']).output();
    const server = new InProcessServer([folder, '0']);
    await server.ready;
    expect(server.stderr).to.match(/expires within 59 days: .*surfstore certs \S+ --renew/);
  });
});
