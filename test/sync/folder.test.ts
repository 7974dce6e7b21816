import { expect } from 'chai';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '../../lab/cluster/waiting.js';
import { FolderError, lockFolder } from '../../src/sync/folder/folder.js';

describe('the lock of a folder', () => {
  let root: string;
  let own: string;
  const processes: ChildProcess[] = [];

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'surfstore-lock-'));
    own = join(root, '.surfstore');
    mkdirSync(own);
  });

  afterEach(() => {
    for (const child of processes.splice(0)) child.kill('SIGKILL');
    rmSync(root, { recursive: true });
  });

  /** A process that does nothing. */
  async function process(): Promise<ChildProcess & { readonly pid: number }> {
    const child = spawn('sleep', ['600']);
    processes.push(child);
    await once(child, 'spawn');
    return child as ChildProcess & { readonly pid: number };
  }

  async function killed(): Promise<number> {
    const child = await process();
    child.kill('SIGKILL');
    await once(child, 'exit');
    return child.pid;
  }

  const claim = (pid: number, host = hostname()): void =>
    writeFileSync(join(own, `owner.${pid}.${host}`), '');

  const lock = (): Promise<() => Promise<void>> =>
    lockFolder(root, () => {
      throw new Error('the lock was lost');
    });

  async function refusal(): Promise<string> {
    try {
      const release = await lock();
      await release();
    } catch (error) {
      if (error instanceof FolderError) return error.message;
      throw error;
    }
    throw new Error('the folder could be locked');
  }

  it('says why it was lost', async () => {
    const losses: [string, (folder: string) => void][] = [
      ['was moved or removed', (folder) => rmSync(folder, { recursive: true })],
      [
        'was replaced',
        (folder) => {
          renameSync(folder, `${folder}-old`);
          mkdirSync(folder);
        },
      ],
      ['.surfstore was removed', (folder) => rmSync(join(folder, '.surfstore'), { recursive: true })],
      ['has removed or changed the lock', (folder) => utimesSync(join(folder, '.surfstore/lock'), 1, 1)],
      [
        'another process has taken over',
        (folder) => {
          writeFileSync(join(folder, '.surfstore/owner.1.elsewhere'), '');
          utimesSync(join(folder, '.surfstore/lock'), 1, 1);
        },
      ],
    ];
    await Promise.all(
      losses.map(async ([expected, lose]) => {
        const folder = mkdtempSync(join(root, 'folder-'));
        const reasons: string[] = [];
        const release = await lockFolder(folder, (reason) => reasons.push(reason));
        lose(folder);
        expect(await until('the loss', () => reasons[0])).to.include(expected);
        await release();
      }),
    );
  });

  it('leaves nothing behind once it is released', async () => {
    const release = await lock();
    expect(existsSync(join(own, 'lock'))).to.be.true;
    await release();
    expect(readdirSync(own)).to.deep.equal([]);
  });

  it('is all that is left of the owners once it is taken, but for those that live', async () => {
    claim(await killed());
    const { pid } = await process();
    claim(pid);
    const release = await lock();
    await release();
    expect(readdirSync(own)).to.deep.equal([`owner.${pid}.${hostname()}`]);
  });

  it('is refused while its owner is running, and the refusal names the owner', async () => {
    const { pid } = await process();
    claim(pid);
    mkdirSync(join(own, 'lock'));
    expect(await refusal()).to.equal(`the folder is being synced by another process, ${pid}: wait for it`);
    expect(readdirSync(own)).to.have.members(['lock', `owner.${pid}.${hostname()}`]);
  });

  it('is taken over at once from an owner that was killed', async () => {
    claim(await killed());
    mkdirSync(join(own, 'lock'));
    const release = await lock();
    await release();
    expect(readdirSync(own)).to.deep.equal([]);
  });

  it('is not taken over while somebody else may be about to do so', async () => {
    claim(await killed());
    const { pid } = await process();
    claim(pid);
    mkdirSync(join(own, 'lock'));
    expect(await refusal()).to.include(String(pid));
    expect(existsSync(join(own, 'lock'))).to.be.true;
  });

  for (const [version, space] of [
    ['this', '@0123456789ab'],
    ['an earlier', ''],
  ] as const)
    it(`is refused while a container with the same process number renews it (${version} version)`, async () => {
      claim(globalThis.process.pid, `${hostname()}${space}`);
      mkdirSync(join(own, 'lock'));
      const renewal = setInterval(() => utimesSync(join(own, 'lock'), new Date(), new Date()), 20);
      const message = await refusal().finally(() => clearInterval(renewal));
      expect(message).to.include(`${globalThis.process.pid} in another container`);
      expect(existsSync(join(own, 'lock'))).to.be.true;
    });

  it('is taken over from a container that has ended, as soon as it is stale', async () => {
    claim(1, `${hostname()}@0123456789ab`);
    mkdirSync(join(own, 'lock'));
    const almostStale = Date.now() / 1_000 - 9.7;
    utimesSync(join(own, 'lock'), almostStale, almostStale);
    const release = await lock();
    await release();
    expect(readdirSync(own)).to.deep.equal([]);
  });

  it('of another machine is respected until it has not been renewed for 10 s', async () => {
    claim(await killed(), 'elsewhere');
    mkdirSync(join(own, 'lock'));
    expect(await refusal()).to.match(/, \d+ on elsewhere: wait for it$/);
    const longAgo = Date.now() / 1_000 - 11;
    utimesSync(join(own, 'lock'), longAgo, longAgo);
    const release = await lock();
    await release();
  });
});
