import { execFileSync } from 'node:child_process';
import { expect } from 'chai';
import fc from 'fast-check';
import { parse } from 'yaml';
import { KeyFile } from '../../src/cli/exchange/keyFile.js';
import { SETTINGS_FORMATS, type SettingsFormat } from '../../src/cli/exchange/settings/setting.js';
import { settingsExport } from '../../src/cli/exchange/settingsExport.js';
import type { KeyRecord } from '../../src/protocol/records.js';

const keysOf = (values: Record<string, KeyRecord['value']>): KeyRecord[] =>
  Object.entries(values).map(([name, value]) => ({ name: `app/${name}`, value, revision: 1 }));
const exported = (values: Record<string, KeyRecord['value']>, format: SettingsFormat) =>
  settingsExport(keysOf(values), 'app/', format);
const refusalOf = (text: Promise<string>) => text.then(() => expect.fail('it was exported'), String);

const PIECES = [
  "'",
  '"',
  '$',
  '`',
  '\\',
  '\n',
  '\r',
  '\t',
  ' ',
  '#',
  '!',
  ':',
  '=',
  'a',
  '1',
  'é',
  '日本',
  '😀',
];
const texts = (more: string[]) =>
  fc.array(fc.constantFrom(...PIECES, ...more)).map((parts) => parts.join(''));
const UNUSUAL = ['\u00a0', '\u0085', '\u2028', '\ufeff', '\x7f', '\x1b', 'no', '~', '- ', '<<', '{}', '007'];

describe('kv export --format', () => {
  for (const format of SETTINGS_FORMATS)
    it(`writes any text as ${format}, so that the import reads it unchanged`, async () => {
      const parts =
        format === 'env' ? ['a', 'B_', 'é', '__proto__'] : [...PIECES, ...UNUSUAL, '__proto__', '/'];
      const names = fc
        .array(fc.constantFrom(...parts), { minLength: 1, maxLength: 3 })
        .map((each) => each.join('/'));
      await fc.assert(
        fc.asyncProperty(fc.dictionary(names, texts(UNUSUAL), { minKeys: 1 }), async (values) => {
          const { records } = await KeyFile.ofSettings(await exported(values, format), format, 'app/');
          expect([...records.values()].map((record) => ({ ...record, revision: 1 }))).to.have.deep.members(
            keysOf(values),
          );
        }),
      );
    });

  it('nests the names, and quotes what other programs would convert', async () => {
    const values = { 'db/port': '05432', 'db/tls': 'no', on: '1.10', a: '', 'a/b': 'x' };
    const text = await exported(values, 'yaml');
    expect(text).to.equal('db:\n  port: "05432"\n  tls: "no"\n"on": "1.10"\na: ""\na/b: "x"\n');
    expect(parse(text, { version: '1.1' })).to.deep.equal(JSON.parse(await exported(values, 'json')));
  });

  it('writes a .env file in which a shell expands nothing', async () => {
    const samples = fc
      .sample(texts(['$(echo run)', '$HOME', '~']), 300)
      .map((text) => text.replaceAll('\r', ''));
    const text = await exported(Object.fromEntries(samples.map((value, at) => [`V${at}`, value])), 'env');
    const script = `${text}printf '%s\\0' ${samples.map((_, at) => `"$V${at}"`).join(' ')}`;
    expect(execFileSync('sh', { input: script, encoding: 'utf8' }).split('\0').slice(0, -1)).to.deep.equal(
      samples,
    );
  });

  it('writes no name that a shell would run as a command', async () => {
    expect(await exported({ A: '1', 'bin/x': '1' }, 'env')).to.equal('A=1\nexport bin/x=1\n');
  });

  it('names the keys that would not come back unchanged, and no value', async () => {
    const keys = [
      ...keysOf({ fine: 'hunter2', list: ['hunter2'], number: 1, '\udcff': 'hunter2' }),
      { name: 'app/bytes', value: '/w==', encoding: 'base64', revision: 1 } as const,
    ];
    for (const format of SETTINGS_FORMATS)
      expect(await refusalOf(settingsExport(keys, 'app/', format)))
        .to.match(/: "app\/list", "app\/number", "app\/.udcff", "app\/bytes" would not/)
        .and.not.include('hunter2');
    const unfit = { '$(id)': '1', 'a b': '1', fine: '1', zero: '\0', conflict: 'a\n<<<<<<< b' };
    expect(await refusalOf(exported(unfit, 'env'))).to.include(
      ': "app/$(id)", "app/a b", "app/zero", "app/conflict" would',
    );
    expect(await refusalOf(exported({}, 'json'))).to.include('no key');
  });
});
