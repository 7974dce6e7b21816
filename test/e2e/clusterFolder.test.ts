import { expect } from 'chai';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { callSurfstore, InProcessServer } from '../../lab/cluster/inProcess.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore } from '../../lab/cluster/program.js';
import { runScript } from './shell.js';

describe('the folder of setup, in place of a cluster file', () => {
  let cwd: string;
  let server: InProcessServer;

  /** The exit code and all output of a command. */
  async function run(line: string, env: Record<string, string> = {}): Promise<string> {
    // The library for certificates defines global variables.
    const program = (line.startsWith('member') ? surfstore : callSurfstore)(line.split(' '), { cwd, env });
    return `${await program.closed} ${program.stdout}${program.stderr}`;
  }

  /** The variables that `source FOLDER/admin.env` sets. */
  function sourced(folder: string): Record<string, string> {
    const lines = readFileSync(join(cwd, folder, 'admin.env'), 'utf8').matchAll(/export (\w+)=(.*)/g);
    return Object.fromEntries([...lines].map(([, name = '', value = '']) => [name, value] as const));
  }

  before(async () => {
    cwd = temporaryFolder();
    const [port] = await freePorts(1);
    for (const name of ['prod', 'other'])
      await surfstore(['setup', name, `localhost:${port}`], { cwd }).output();
    server = new InProcessServer([join(cwd, 'prod'), '0']);
    await server.ready;
    expect(await run('kv set prod prod/key 1')).to.match(/^0 /);
  });
  after(stopEverything);

  it("supplies the addresses, the CA, and the administrator's token", async () => {
    for (const folder of ['prod', 'prod/servers'])
      expect(await run(`kv get ${folder} prod/key`)).to.equal('0 "1"\n');
    expect(await run('kv log prod prod/key')).to.include('admin');
    expect(await run('kv get prod/key', { SURFSTORE_CLUSTER: 'prod' })).to.equal('0 "1"\n');
  });

  it("supplies the servers' token on a machine without admin.env", async () => {
    cpSync(join(cwd, 'prod/servers'), join(cwd, 'machine'), { recursive: true });
    expect(await run('kv set machine second 2')).to.match(/^0 /);
    expect(await run('kv log machine second')).to.include('servers');
  });

  it('yields to a token that the user has chosen, but not to the admin.env of another cluster', async () => {
    expect(await run('kv get prod prod/key', { SURFSTORE_TOKEN: 'not-a-token-of-prod' })).to.match(/^1 /);
    expect(await run('kv get prod prod/key', sourced('other'))).to.equal('0 "1"\n');
  });

  it('supplies the peer token to a command that needs it, whatever has been sourced', async () => {
    expect(await run('member move prod 0', sourced('prod'))).not.to.include('permission');
    expect(await run('member move prod/servers/cluster.txt 0', sourced('prod'))).to.include(
      'permission peer',
    );
  });

  it('does not take the place of a prefix of the same name', async () => {
    const env = sourced('prod');
    expect(await run('kv list prod/', env))
      .to.include('prod/key')
      .and.not.include('second');
    expect(await run('kv list prod', env)).to.match(/^2 .*for the folder, write \.\/prod/);
    expect(await run('kv list ./prod', env)).to.include('second');
  });

  it('keeps its token from the programs that a command starts', async () => {
    const { stdout } = await runScript(`surfstore lock prod job -- sh -c 'echo "[$SURFSTORE_TOKEN]"'`, {
      cwd,
    });
    expect(stdout).to.equal('[]\n');
  });
});
