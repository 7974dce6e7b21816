import { execFileSync } from 'node:child_process';
import { expect } from 'chai';
import fc from 'fast-check';
import { parse } from 'yaml';
import { stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { KeyFile } from '../../src/cli/exchange/keyFile.js';
import { SETTINGS_FORMATS, type SettingsFormat } from '../../src/cli/exchange/settings/setting.js';
import { settingsExport } from '../../src/cli/exchange/settingsExport.js';
import type { KeyRecord } from '../../src/protocol/records.js';
import { SEED } from '../support/seed.js';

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

const fitsEnv = (text: string) => !text.includes('\r') && !(text.includes("'") && /["$`\\]/.test(text));

/** The variables that sh, bash and Node.js pass to a program after they have read this file. */
function readByTools(text: string): Record<string, string>[] {
  const file = temporaryFile('settings.env', text);
  const print = ['-p', 'JSON.stringify(process.env)'];
  const sourcing = ['-ec', 'set -a; . "$0"; exec "$@"', file, process.execPath, ...print];
  return [
    { program: 'sh', args: sourcing },
    { program: 'bash', args: ['--norc', ...sourcing] },
    { program: process.execPath, args: [`--env-file=${file}`, ...print] },
  ].map(
    ({ program, args }) =>
      JSON.parse(execFileSync(program, args, { encoding: 'utf8' })) as Record<string, string>,
  );
}

describe('kv export --format', () => {
  after(stopEverything);

  for (const format of SETTINGS_FORMATS)
    it(`writes text as ${format}, so that the import reads it unchanged`, async () => {
      const isEnv = format === 'env';
      const parts = isEnv ? ['a', 'B_', '__proto__'] : [...PIECES, ...UNUSUAL, '__proto__', '/'];
      const names = fc
        .array(fc.constantFrom(...parts), { minLength: 1, maxLength: 3 })
        .map((each) => each.join(isEnv ? '_' : '/'));
      const fitting = texts(UNUSUAL).filter((text) => !isEnv || fitsEnv(text));
      await fc.assert(
        fc.asyncProperty(fc.dictionary(names, fitting, { minKeys: 1 }), async (values) => {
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

  it('writes a .env file that sh, bash and Node.js read unchanged, and refuses the other values', async () => {
    const generated = fc.sample(texts([...UNUSUAL, '$(echo run)', '$HOME', '\\n', 'export ', '\nA=']), {
      seed: SEED,
      numRuns: 1_000,
    });
    const samples = ["O'Brien!2027", ...generated];
    const values = Object.fromEntries(samples.filter(fitsEnv).map((value, at) => [`V${at}`, value]));
    for (const variables of readByTools(await exported(values, 'env'))) expect(variables).to.include(values);
    for (const value of samples.filter((each) => !fitsEnv(each)))
      expect(await refusalOf(exported({ A: value }, 'env'))).to.match(/"app\/A" .* run, .* --format json$/);
  });

  it('writes only the names that sh, bash and Node.js can set', async () => {
    const own = execFileSync('bash', ['--norc', '-c', 'f() { compgen -v; }; f'], {
      encoding: 'utf8',
      env: {},
    });
    // A shell changes these for the program that it starts, and Node.js keeps the variables that it has.
    const names = own.split('\n').filter((name) => !(name in process.env) && !['', 'SHLVL'].includes(name));
    const lines = await Promise.all(names.map((name) => exported({ [name]: 'a b' }, 'env').catch(() => '')));
    const written = names.filter((_, at) => lines[at] !== '');
    expect(written).to.include('IFS');
    for (const variables of readByTools(lines.join('')))
      expect(written.filter((name) => variables[name] !== 'a b')).to.deep.equal([]);
    expect(await refusalOf(exported({ A: '1', 'db/host': 'h1', é: '1', '2fa': '1' }, 'env'))).to.match(
      /: "app\/db\/host", "app\/é", "app\/2fa" would .* run, .* --format json$/,
    );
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
