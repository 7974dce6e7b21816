import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { cachedDataVersionTag } from 'node:v8';
import { expect } from 'chai';
import { tuneV8 } from '../../src/process/v8.js';

const program = fileURLToPath(new URL('v8Program.ts', import.meta.url));

describe('the size of the young generation', () => {
  it('is as large after a pause as before it', async () => {
    const child = fork(program, { execArgv: ['--import', 'tsx'] });
    // A program that fails ends without a message.
    const [{ busy, idle, busyAgain }] = (await Promise.race([
      once(child, 'message'),
      once(child, 'exit'),
    ])) as [{ readonly busy: number; readonly idle: number; readonly busyAgain: number }];
    expect(busy).to.equal(8);
    expect(idle, 'a pause gives memory back').to.be.below(4);
    expect(busyAgain).to.equal(8);
  });

  it('is left to V8, as are all its flags, with SURFSTORE_TUNE_V8=0', () => {
    // The tag is derived from the flags.
    const tag = cachedDataVersionTag();
    process.env['SURFSTORE_TUNE_V8'] = '0';
    try {
      tuneV8();
    } finally {
      delete process.env['SURFSTORE_TUNE_V8'];
    }
    expect(cachedDataVersionTag()).to.equal(tag);
  });
});
