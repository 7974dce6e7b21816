import { expect } from 'chai';
import { Cluster, stopEverything, temporaryFile, temporaryFolder } from '../../lab/cluster/cluster.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { lastReleaseMain } from '../../lab/robustness/faults/upgrade.js';
import { runScriptInProcess } from './shell.js';

describe('sync --prefix and the ignore files above the prefix', () => {
  const tokens = { all: newToken(), limited: newToken(), partial: newToken() };
  const SYNC = 'surfstore sync . --prefix teams/shop/';
  let cwd: string;
  let env: Record<string, string>;

  beforeEach(async () => {
    const lines = [
      `peer ${tokens.all}`,
      `write:files=teams/shop/ ${tokens.limited}`,
      `write:files=teams/shop/,read:files=teams/ ${tokens.partial}`,
    ];
    const flags = ['--tokens', temporaryFile('tokens', lines.join('\n'))];
    const cluster = await Cluster.start(1, { flags, inProcess: true });
    cwd = temporaryFolder();
    env = {
      SURFSTORE_CLUSTER: cluster.configFile,
      SURFSTORE_TOKEN: tokens.all,
      XDG_STATE_HOME: temporaryFolder(),
    };
  });
  afterEach(stopEverything);

  /** @returns both outputs */
  async function run(script: string, expectedStatus = 0): Promise<string> {
    const { status, stdout, stderr } = await runScriptInProcess(`set -e; umask 022; ${script}`, { cwd, env });
    expect(status, stdout + stderr).to.equal(expectedStatus);
    return stdout + stderr;
  }

  const storeRules = (name: string, ...lines: string[]): Promise<string> =>
    run(`printf '%s\\n' ${lines.map((line) => `'${line}'`).join(' ')} | surfstore put - ${name}`);

  async function uploaded(): Promise<string[]> {
    const names = Object.keys(
      JSON.parse(await run('surfstore files --prefix teams/shop/ -o json')) as object,
    );
    return names
      .map((name) => name.slice('teams/shop/'.length))
      .filter((name) => !/(?:^|\/)\.surf/.test(name))
      .sort();
  }

  for (const { flag, expected } of [
    { flag: '', expected: ['a', 'public.pem', 'sub/top', 'top'] },
    { flag: '--flat', expected: ['a', 'public.pem', 'top'] },
  ])
    it(`obeys them as a folder of the whole store does (${flag || 'a tree'})`, async () => {
      await storeRules('.surfignore', '*.pem', '/top', '/teams/shop/anchored');
      await storeRules('teams/.surfignore', 'shop/log');
      await run(
        "mkdir sub; touch a key.pem public.pem sub/key.pem top sub/top anchored log; echo '!public.pem' >.surfignore",
      );
      await run(`${SYNC} ${flag}`);
      expect(await uploaded()).to.deep.equal(expected);
    });

  for (const { token, expected } of [
    { token: 'partial', expected: ['a', 'key.pem'] },
    { token: 'limited', expected: ['a', 'key.pem', 'x.log'] },
  ] as const)
    it(`obeys those that the ${token} token can read`, async () => {
      await storeRules('.surfignore', '*.pem');
      await storeRules('teams/.surfignore', '*.log');
      await run(`touch a key.pem x.log; SURFSTORE_TOKEN=${tokens[token]} ${SYNC}`);
      expect(await uploaded()).to.deep.equal(expected);
    });

  it('syncs a prefix that they ignore as a whole, and obeys their other rules', async () => {
    await storeRules('.surfignore', 'teams/', 'shop', '*.pem');
    await run(`touch a key.pem; ${SYNC}`);
    expect(await uploaded()).to.deep.equal(['a']);
  });

  it('uploads nothing while one of them is doubtful', async () => {
    await storeRules('.surfignore', '*.pem # keys');
    expect(await run(`touch a key.pem; ${SYNC}`, 2)).to.include('above the prefix, line 1 of .surfignore');
    expect(await uploaded()).to.deep.equal([]);
  });

  it('holds back what they have ignored when they are removed, until the user allows it', async () => {
    await storeRules('.surfignore', '*.pem');
    await run(`touch a key.pem; ${SYNC}; surfstore rm .surfignore`);
    await run(SYNC, 6);
    const flag = /sync once with (.*)/.exec(await run(SYNC, 6))?.[1];
    expect(await uploaded()).to.deep.equal(['a']);
    await run(`${SYNC} ${flag}`);
    expect(await uploaded()).to.deep.equal(['a', 'key.pem']);
  });

  it('says once that they ignore a file which the last release has synced, and deletes nothing', async () => {
    await storeRules('.surfignore', '*.pem');
    await run(`echo 1 >key.pem; '${process.execPath}' '${lastReleaseMain}' sync . --prefix teams/shop/`);
    expect(await run(`echo 2 >key.pem; ${SYNC}`)).to.include('now ignore 1 synced file, such as "key.pem"');
    expect(await run(`${SYNC}; surfstore cat teams/shop/key.pem`)).to.equal('in sync\n1\n');
    expect(await run(`echo '!key.pem' >.surfignore; ${SYNC}; surfstore cat teams/shop/key.pem`)).to.match(
      /\n2\n$/,
    );
  });
});
