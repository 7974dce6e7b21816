import { expect } from 'chai';
import { readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore } from '../../lab/cluster/program.js';

describe('a mistake with the folder of setup', () => {
  let cwd: string;
  beforeEach(() => (cwd = temporaryFolder()));
  afterEach(stopEverything);

  /** The exit code and the messages of a command. */
  async function run(...args: string[]): Promise<string> {
    const program = surfstore(args, { cwd });
    return `${await program.closed} ${program.stderr}`;
  }

  async function setUp(): Promise<void> {
    const [port] = await freePorts(1);
    expect(await run('setup', 'c', `localhost:${port}`)).to.match(/^0 /);
  }

  it('is refused if the first address would become the directory, or an address names no machine', async () => {
    expect(await run('setup', 'a:1', 'b:1', 'c:1')).to.match(/^2 .*name a new directory first/);
    for (const address of ['0.0.0.0:1', '[::]:1'])
      expect(await run('setup', 'c', address)).to.match(/^2 .*name no machine/);
    expect(readdirSync(cwd)).to.deep.equal([]);
  });

  it('is refused if a link to the folder would start a server without its data', async () => {
    await setUp();
    symlinkSync(join(cwd, 'c', 'servers'), join(cwd, 'link'));
    expect(await run('server', 'link/', '0')).to.match(/^2 .*symbolic link.*--data-dir/);
    expect(await run('cluster', 'link')).to.match(/^2 .*symbolic link.*--data-dir/);
    expect(readdirSync(cwd)).to.have.members(['c', 'link']);
  });

  it('is refused if a new token would bypass the checks of --expires', async () => {
    await setUp();
    const permissions = 'write,expires=2020-01-01T00:00:00Z';
    expect(await run('token', 'add', 'c', 'old', permissions)).to.match(/^2 .*with --expires/);
  });
});
