import { expect } from 'chai';
import { LEVEL } from '../../../src/protocol/levels.js';
import { FILES_FOR_MS, HISTORY_BYTES } from '../../../src/protocol/history.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { MeteredServer, stopServers } from './meteredServer.js';

const HOUR_MS = 60 * 60 * 1000;
const writeFile: Command = { type: 'transact', steps: [{ file: 'f', hashlist: ['h'.repeat(500)] }] };

describe('the metrics of history and leases', () => {
  let server: MeteredServer;
  const metric = async (name: string): Promise<number | undefined> =>
    (await server.scrape()).values.get(`surfstore_${name}`);
  async function commit(...commands: readonly Command[]): Promise<void> {
    for (const command of commands) await server.node.propose(encodeCommand(command)).promise;
  }

  beforeEach(async () => {
    server = await MeteredServer.leading();
    await commit({ type: 'raiseLevel', level: LEVEL, historyBytes: 2_000 });
  });
  afterEach(stopServers);

  it('describe each history, and count the leases', async () => {
    await commit(
      { type: 'dateHistory', atMs: Date.now() - 2 * HOUR_MS },
      writeFile,
      { type: 'dateHistory', atMs: Date.now() - HOUR_MS },
      writeFile,
      { type: 'grantLease', id: '7', ttlMs: HOUR_MS },
    );
    expect(await metric('history_bytes{of="files"}')).to.be.within(500, 2_000);
    expect(await metric('history_bytes_max{of="files"}')).to.equal(2_000);
    expect(await metric('history_changes{of="files"}')).to.equal(2);
    expect(await metric('history_oldest_change_age_seconds{of="files"}')).to.be.within(3_600, 3_660);
    for (const name of ['bytes', 'changes', 'oldest_change_age_seconds'])
      expect(await metric(`history_${name}{of="keys"}`), name).to.equal(0);
    expect(await metric('leases')).to.equal(1);
  });

  it('report an unmet retention time only if the budget has discarded younger versions', async () => {
    const unmetWith = async (hours: number): Promise<number | undefined> => {
      await commit({ type: 'keepHistory', files_for_ms: hours * HOUR_MS });
      return metric('history_retention_unmet');
    };
    await commit(writeFile);
    expect(await unmetWith(3)).to.equal(0);
    await commit(...Array<Command>(5).fill(writeFile), {
      type: 'dateHistory',
      atMs: Date.now() - 2 * HOUR_MS,
    });
    expect([await unmetWith(0), await unmetWith(1), await unmetWith(3)]).to.deep.equal([0, 0, 1]);
    await commit({ type: 'keepHistory', files_bytes: 20_000 });
    expect(await unmetWith(3)).to.equal(0);
  });

  it('do not warn of the default retention time, although the budget has discarded younger versions', async () => {
    const alerts = async (): Promise<unknown> => [
      await metric('history_retention_unmet'),
      await metric('history_retention_at_risk'),
    ];
    const writeLargeFile: Command = {
      type: 'transact',
      steps: [{ file: 'large', hashlist: ['x'.repeat(HISTORY_BYTES / 16)] }],
    };
    await commit({ type: 'keepHistory', files_bytes: HISTORY_BYTES, files_for_ms: FILES_FOR_MS });
    await commit(...Array<Command>(40).fill(writeLargeFile));
    expect(await alerts()).to.deep.equal([0, 0]);
    await commit({ type: 'retainHistory', files_for_ms: FILES_FOR_MS, keys_for_ms: FILES_FOR_MS });
    expect(await alerts()).to.deep.equal([1, 1]);
  });
});
