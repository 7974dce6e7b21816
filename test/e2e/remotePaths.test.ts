import { readdirSync } from 'node:fs';
import { expect } from 'chai';
import { HistoryServer } from './historyServer.js';

describe('a place on another machine that is given as a path', () => {
  const server = new HistoryServer();

  async function expectRefusal(script: string): Promise<void> {
    await server.expectFailure(script, 2, 'rsync -a or rclone copy');
    expect(readdirSync(server.folder)).to.deep.equal([]);
  }

  for (const place of [
    's3://bucket/prod',
    'file:///backups',
    'user@host:/path',
    'user@host:2027',
    'nas:/backups',
    'remote:bucket',
    'backup@nas:01-daily',
    'user@[::1]:b',
    ':s3:bucket',
    'me@corp.example@host:/p',
    '192.0.2.1:backups',
  ])
    it(`is refused as ${place}`, () => expectRefusal(`admin backup save ${place}`));

  for (const command of [
    'backup follow PLACE',
    'backup check PLACE',
    'backup prune PLACE --keep-last 1',
    'backup extract backups --to PLACE',
    'backup restore backups "$SURFSTORE_CLUSTER" all --data-dir PLACE',
    'revert app/ --prefix --from-backup PLACE',
    'kv export --from-backup PLACE',
    'sync PLACE',
    'setup PLACE localhost:1',
    'certs "$SURFSTORE_CLUSTER" PLACE',
    'server "$SURFSTORE_CLUSTER" 0 --data-dir PLACE',
  ])
    it(`is refused by ${command}`, () =>
      expectRefusal(`admin ${command.replace('PLACE', 's3://bucket/prod')}`));

  it('is not mistaken for a local name with a colon', async () => {
    await server.run('mkdir daily:full');
    for (const path of [
      './s3://bucket',
      'backup-2027-01-08T15:00',
      'me@2027-01-08T15:00',
      'daily:full',
      'a/b:/c',
    ])
      expect(
        await server.output(`admin backup save ${path}; admin backup check ${path} --max-age 1h`),
      ).to.include('is whole');
  });
});
