import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { root } from '../../lab/cluster/program.js';

describe('a path that begins with ~/', () => {
  let folder = '';
  let home = '';
  let here = '';

  beforeEach(() => {
    folder = realpathSync(mkdtempSync(join(tmpdir(), 'surfstore-home-')));
    home = join(folder, 'home');
    here = join(folder, 'here');
    for (const path of [home, here]) mkdirSync(path);
    writeFileSync(join(home, 'cluster.txt'), 'M: 1\nmetadata0: localhost:1\n');
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  /** The complaints of `surfstore recover`, which takes a cluster file and a directory, and needs no server. */
  function complaints(config: string): string {
    const main = join(root, 'dist', 'src', 'cli', 'main.js');
    const env = { ...process.env, HOME: home };
    const args = [main, 'recover', config, '0', '--data-dir=~/data'];
    return spawnSync(process.execPath, args, { cwd: here, env, encoding: 'utf8' }).stderr;
  }

  it('is in the home directory, as an argument and behind a flag', () => {
    expect(complaints('~/cluster.txt')).to.include(join(home, 'data'));
    expect(readdirSync(here)).to.deep.equal([]);
  });

  it('is refused beside a folder named ~, since it may mean either', () => {
    mkdirSync(join(here, '~'));
    expect(complaints(join(home, 'cluster.txt'))).to.include('write ./~/data for that folder');
  });
});
