import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { type Backup, readBackup } from '../../src/backup/backupFile.js';
import { summarizeBackup } from '../../src/backup/backupSummary.js';
import { BackupError } from '../../src/protocol/backupFormat.js';
import { LEVEL } from '../../src/protocol/levels.js';
import { encodePut, encodeRaiseEpoch } from '../../lab/sim/commandTexts.js';
import { rejection } from '../server/blocks/suite.js';
import { corruptions } from '../../lab/robustness/scripts/backupCorruptions.js';
import { applyTo, cleanUp, newFolder, SavedServer, sealed } from './savedServer.js';

const HELLO = '2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824';
const ABSENT = 'ab'.repeat(32);
const REQUEST = { clientId: 'laptop', sequence: 1, opens: true } as const;

/** Version 1 of the format, which every later version must read. Never change it. */
const VERSION_1 = [
  '{"format":"surfstore-backup","version":1,"program":"0.1.0","time":"2026-12-23T04:00:00.000Z","cluster":"old","term":3,"index":5,"files":2,"keys":1,"sessions":1,"bucket":false}',
  `[["é🌊.txt",1,["${HELLO}"]],["elsewhere",1,["${ABSENT}"]],{"k":"list","v":["a\\nb","\\ud800"]},{"s":["laptop",1,"applied",4038763296,4]},{"epoch":1}]`,
  `{"absent":["${ABSENT}"]}`,
  '{"lines":3,"sha256":"c4928c6871d52b0b27cc049d97388acf9001228c13b6982664224b5f3842594c"}',
];
const TEXT = `${VERSION_1.join('\n')}\n`;

function fileOf(content: Buffer | string): string {
  const file = join(newFolder(), 'backup.jsonl');
  writeFileSync(file, content);
  return file;
}

async function refusalOf(content: Buffer | string): Promise<BackupError> {
  const file = fileOf(content);
  const error = await rejection(readBackup(file, 'FILE'));
  expect(error).to.be.instanceOf(BackupError);
  const { kind, message } = error as BackupError;
  expect(await rejection(summarizeBackup(file, 'FILE'))).to.include({ kind, message });
  return error as BackupError;
}

function expectVersion1({ header, state, absent }: Backup): void {
  expect(header).to.include({ cluster: 'old', term: 3, index: 5 });
  expect(state.lastApplied).to.equal(5);
  expect(state.files.list()).to.deep.equal([
    ['é🌊.txt', { version: 1, hashList: [HELLO] }],
    ['elsewhere', { version: 1, hashList: [ABSENT] }],
  ]);
  expect(state.keys.list()).to.deep.equal([['list', ['a\nb', '\ud800']]]);
  expect(state.epoch.current).to.equal(1);
  expect(applyTo(state, encodePut('list', ['other'], REQUEST))).to.equal('reused');
  expect([...absent]).to.deep.equal([ABSENT]);
}

describe('a backup file', () => {
  afterEach(cleanUp);

  it('of version 1 is read', async () => {
    expectVersion1(await readBackup(fileOf(TEXT)));
  });

  it('is written as version 1', async () => {
    const server = await SavedServer.start();
    await server.write('é🌊.txt', 'hello');
    server.name('elsewhere', [ABSENT]);
    server.apply(encodePut('list', ['a\nb', '\ud800'], REQUEST));
    server.apply(encodeRaiseEpoch(1));
    const folder = newFolder();
    const { file, header } = await server.save(folder);
    const lines = VERSION_1.slice(0, -1).map((line) => line.replace('2026-12-23T04:00:00.000Z', header.time));
    expect(readFileSync(file, 'utf8')).to.equal(sealed(lines));
    expect(file).to.match(/\/\d{4}-\d\d-\d\dT\d\d-\d\d-\d\dZ\.jsonl$/);
    expect(readFileSync(join(folder, 'blocks', '2c', HELLO), 'utf8')).to.equal('hello');
  });

  for (const [how, content] of Object.entries({
    'with CRLF': TEXT.replaceAll('\n', '\r\n'),
    'with a byte order mark': `\uFEFF${TEXT}`,
    'without its final line feed': TEXT.trimEnd(),
    'with blank lines': `\n${TEXT}\n \n`,
  }))
    it(`is read when it was saved ${how}`, async () => {
      expectVersion1(await readBackup(fileOf(content)));
    });

  for (const [how, content] of Object.entries({
    'UTF-16': Buffer.from(`\uFEFF${TEXT}`, 'utf16le'),
    'big-endian UTF-16 without a mark': Buffer.from(TEXT, 'utf16le').swap16(),
    'Latin-1': Buffer.from(TEXT, 'latin1'),
  }))
    it(`is refused when it was saved as ${how}`, async () => {
      expect((await refusalOf(content)).message).to.match(/^FILE is not UTF-8: .* with iconv -f UTF-16/);
    });

  describe('that is corrupt', () => {
    let whole: Buffer;

    before(async () => {
      const server = await SavedServer.start();
      for (let number = 0; number < 100; number += 1) server.name(`file ${number}`, ['h']);
      for (const key of ['a', 'b', 'c']) server.apply(encodePut(key, '🌊'.repeat(15_000)));
      whole = readFileSync((await server.save(newFolder())).file);
    });

    for (const [what, corrupt] of Object.entries(corruptions))
      it(`is refused as corrupt when it ${what}`, async () => {
        const { kind, message } = await refusalOf(corrupt(whole));
        expect(kind).to.equal('damaged');
        expect(message).to.match(
          /^FILE is (empty|not a backup|not UTF-8: .*otherwise it is damaged$|damaged at line \d+: .*; use another backup$)/,
        );
      });

    it('names the line', async () => {
      const { message } = await refusalOf(TEXT.replace('{"epoch":1}', '{"epoch":1'));
      expect(message).to.match(/^FILE is damaged at line 2: /);
    });

    it('is refused, in whichever line a bit is flipped', async () => {
      const bytes = Buffer.from(TEXT);
      const file = fileOf('');
      // The final line feed may be any white space.
      for (let at = 0; at < bytes.length - 1; at += 5) {
        writeFileSync(file, bytes.with(at, (bytes[at] ?? 0) ^ (1 << (at % 8))));
        for (const read of [readBackup, summarizeBackup])
          expect(await rejection(read(file)), `byte ${at}`).to.include({ kind: 'damaged' });
      }
    });
  });

  const [header = '', records = ''] = VERSION_1;
  for (const [what, line, lines] of [
    ['format', 1, [header.replace('"version":1', '"version":2'), 'anything']],
    ['level', 2, [header, `[{"level":${LEVEL + 1}}]`, records]],
    ['kind of record', 3, [header, records, '[{"lease":7}]']],
    ['kind of line', 3, [header, records, '{"members":[]}']],
  ] as const)
    it(`of a newer ${what} is refused with an explanation, and not reported as corrupt`, async () => {
      expect(await refusalOf(sealed(lines))).to.include({
        kind: 'failed',
        message:
          `a newer version (0.1.0) wrote FILE, and this one does not understand line ${line}; ` +
          'use that version or a later one, and keep the file',
      });
    });

  for (const line of [
    '[["elsewhere",2,[]]]',
    '[{"k":"list","v":1}]',
    '[{"s":["laptop",2,"applied",1,5]}]',
    '[{"k":"text","v":"x"},{"more":[1]}]',
    '[["no version"]]',
    '[{"packed":"AAAA"}]',
  ])
    it(`is corrupt despite its checksum if it ends with ${line}`, async () => {
      const { message } = await refusalOf(sealed([header, records, '[{"k":"between","v":1}]', line]));
      expect(message).to.match(/^FILE is damaged at line 4: /);
    });

  it('is summarized with its counts and blocks, even if a list continues in later lines', async () => {
    const lines = [header, records, '[{"more":["c"]}]', '[{"more":["d"]},{"k":"elsewhere","v":1}]'];
    const summary = await summarizeBackup(fileOf(sealed(lines)));
    expect(summary).to.include({ files: 2, keys: 2, epoch: 1 });
    expect([...summary.referenced]).to.deep.equal([HELLO, ABSENT]);
  });

  it('may have members in its first line that this version does not know', async () => {
    const lines = [header.replace('}', ',"note":"x"}'), ...VERSION_1.slice(1, -1)];
    expectVersion1(await readBackup(fileOf(sealed(lines))));
  });

  it('that is missing, or a directory, is a wrong argument', async () => {
    const folder = newFolder();
    expect(await rejection(readBackup(join(folder, 'none')))).to.include({ kind: 'usage' });
    expect(await rejection(readBackup(folder))).to.include({
      kind: 'usage',
      message: `${folder} is a directory; name one of the .jsonl files in it`,
    });
  });
});
