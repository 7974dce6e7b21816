import { expect } from 'chai';
import fc from 'fast-check';
import { LineError, type SettingsFormat } from '../../src/cli/exchange/settings/setting.js';
import { guessFormat, readSettings } from '../../src/cli/exchange/settings/settingsFile.js';
import { anyText } from '../support/anyValue.js';
import { SEED } from '../support/seed.js';

async function read(format: SettingsFormat, text: string): Promise<Record<string, string>> {
  const settings = [...(await readSettings(text, format, () => undefined))];
  return Object.fromEntries(settings.map(({ name, value }) => [name, value]));
}

function itReads(format: SettingsFormat, cases: Record<string, [string, Record<string, string>]>): void {
  for (const [title, [text, expected]] of Object.entries(cases))
    it(`reads ${title}`, async () => {
      for (const lineEnd of ['\n', '\r\n', '\r'])
        expect(await read(format, text.replaceAll('\n', lineEnd))).to.deep.equal(expected);
    });
}

/** No reason may quote the word `secret`. */
function itRefuses(format: SettingsFormat, cases: [text: string, line: number, reason: string][]): void {
  for (const [text, line, reason] of cases)
    it(`refuses ${JSON.stringify(text.slice(0, 50))}`, async () => {
      const error = await read(format, text).catch((thrown: unknown) => thrown);
      expect(error).to.be.instanceOf(LineError).and.include({ line });
      expect((error as LineError).message)
        .to.include(reason)
        .and.not.include('secret');
    });
}

describe('settings in YAML', () => {
  const typed = [
    '1.10',
    '007',
    'no',
    'false',
    '2027-01-04',
    '12345678901234567890',
    '0x1F',
    '1e3',
    'null',
    '~',
    '${HOME}',
  ];
  itReads('yaml', {
    'values as they were typed': [
      typed.map((text) => `${text}: ${text}\n`).join(''),
      Object.fromEntries(typed.map((text) => [text, text])),
    ],
    'the same in YAML 1.1': ['%YAML 1.1\n---\non: no\nb: 0o7\nc: 1:30', { on: 'no', b: '0o7', c: '1:30' }],
    'nested names': ['a:\n  b:\n    c: 1 # note\n  d.e: { f: 2 }', { 'a/b/c': '1', 'a/d.e/f': '2' }],
    'empty values': ['a:\nb: {}\nc: []\nd: ""\n? e', { a: '', b: '{}', c: '[]', d: '', e: '' }],
    'quotes and blocks': [
      "a: \"1\\t\\u00e9\"\nb: 'it''s'\nc: |\n  x\n  =======\nd: >-\n  x\n  y\n",
      { a: '1\té', b: "it's", c: 'x\n=======\n', d: 'x y' },
    ],
    'lists as JSON': [
      'a: [1.10, 007, no, true, "2", !!str 3, ~, 12345678901234567890, b: 1, [{ 2: x, 1: }]]\nc:\n  -\n  - é',
      {
        a: '[1.10,"007","no",true,"2","3",null,12345678901234567890,{"b":1},[{"2":"x","1":null}]]',
        c: '[null,"é"]',
      },
    ],
    'the tags of basic types': ['a: !!int 007\nb: !!map { c: !!bool no }', { a: '007', 'b/c': 'no' }],
    'slashes and no-break spaces that are text': [
      'a: [/*, //cdn]\nb: 10\u00a0km\nc: "d:\u00a01"\n"//e": x // y\nf:\n  http://a\n  http://b',
      { a: '["/*","//cdn"]', b: '10\u00a0km', c: 'd:\u00a01', '//e': 'x // y', f: 'http://a http://b' },
    ],
    'JSON with URLs': ['{ "a": "//x", "b": http://y }', { a: '//x', b: 'http://y' }],
    aliases: ['a: &x { b: &y 1 }\nc: *x\n*y : &y 2\nd: [*y]', { 'a/b': '1', 'c/b': '1', 1: '2', d: '[2]' }],
    'merge keys, of which the own and then the first name counts': [
      'x: &x { a: 1, b: 1 }\ny: &y { b: 2, c: { d: 2 }, e: 2 }\nz:\n  a: 3\n  <<: [*x, *y]\n  c: { f: 3 }\n  "<<": 4',
      {
        'x/a': '1',
        'x/b': '1',
        'y/b': '2',
        'y/c/d': '2',
        'y/e': '2',
        'z/a': '3',
        'z/b': '1',
        'z/c/f': '3',
        'z/e': '2',
        'z/<<': '4',
      },
    ],
    'one document among empty ones': ['# note\n---\n---\na: 1\n---\n# note\n', { a: '1' }],
    'names that objects inherit': ['__proto__:\n  constructor: 1', { '__proto__/constructor': '1' }],
    '100 levels': [`${'{a: '.repeat(100)}1${'}'.repeat(100)}`, { [Array(100).fill('a').join('/')]: '1' }],
  });

  const levels = (count: number, lineOf: (at: number) => string): string =>
    `a0: &a0 x\n${Array.from({ length: count }, (_, at) => `a${at + 1}: &a${at + 1} ${lineOf(at)}\n`).join('')}`;
  itRefuses('yaml', [
    ['a: 1\nb: 2\n"a": secret', 3, 'the name "a" is also in line 1'],
    ['a:\n  - b: 1\n    b: secret', 3, 'also in line 2'],
    ['a: 1\n---\nb: secret', 2, 'a second YAML document'],
    ['a: 1\nb: !secret', 2, 'unknown tag'],
    ['a: !!binary c2VjcmV0', 1, 'unknown tag'],
    ['a: [!Sub [secret]]', 1, 'unknown tag'],
    ['a: *secret', 1, 'no earlier anchor'],
    ['a: &x 1\nb: &x [*x]', 2, 'inside the value'],
    ['a:\n\u00a0\u00a0b: secret', 2, 'no-break space'],
    ['a:\u00a0secret\nb: 1', 1, 'no-break space'],
    ['db:\n  host:\u00a0secret\n  port:\u00a01', 2, 'no-break space (U+00A0)'],
    ['db:\n  host:\u202fsecret', 2, 'U+202F'],
    ['a:\n  -\u00a0secret', 2, 'no-break space'],
    ['a: secret\u00a0# note', 1, 'no-break space'],
    ['db:\n  host:secret\n  port:1', 2, 'a space after each colon'],
    ['{\n  // secret\n  "a": 1\n}', 2, '--format json'],
    ['{\n  "a": 1 /* secret */\n}', 2, '--format json'],
    ['// secret\n{ "a": 1 }', 1, '--format json'],
    ['a: 1\n// b: secret', 2, 'begin a comment with #'],
    ['a: @secret', 1, 'needs quotes'],
    ['b:\n  c: "one\n  secret"', 2, 'indent its further lines'],
    ['a: !secret!', 1, 'unknown tag'],
    ['a: "\\Usecret12"', 1, 'this escape is not valid'],
    ['a: &secret', 1, 'has no value'],
    ['a: 1\n] secret', 2, 'not valid YAML'],
    ['a: |secret', 1, 'not valid YAML'],
    ['a:\n\tb: secret', 2, 'Tabs'],
    ['a: 1\nb: {{ .Values.secret }}', 2, 'a name must be text'],
    ['a: &x { b: 1 }\nc:\n  <<: *x\n  <<: *x', 4, 'the merge key is repeated'],
    ['a:\n  <<: secret', 2, 'needs a mapping'],
    ['# note\n- secret', 2, 'it is a list'],
    ['A=secret', 1, 'it is a single value'],
    ['a: 1\n<<<<<<< HEAD\nb: secret\n=======\nb: 2\n>>>>>>> main', 2, 'merge conflict'],
    [`a: ${'['.repeat(100_000)}`, 1, 'more than 100 levels'],
    [`a:\n${'- '.repeat(100_000)}`, 2, 'more than 100 levels'],
    [levels(200, (at) => `[*a${at}]`), 102, 'more than 100 levels'],
    [levels(20, (at) => `[${`*a${at},`.repeat(10)}]`), 6, 'the aliases expand'],
    [`a: &x ${'x'.repeat(2 ** 20)}\nb: [${'*x,'.repeat(17)}]`, 2, 'the aliases expand'],
  ]);
});

describe(`settings in JSON (seed ${SEED})`, () => {
  itReads('json', {
    'comments and trailing commas': [
      '// a: 0\n{\n\t// "b": 1,\n\t"a": 1, /* x\n"c": 2 */ "d": "http://e/*f*/" // g\n, "h": [1/**/, 2,],\n}\n\t/* end */',
      { a: '1', d: 'http://e/*f*/', h: '[1,2]' },
    ],
    'numbers as they were typed': [
      '{\n\t"a": {"b": 1.10, "c": 12345678901234567890},\n\t"d"\n:false, "e":null,"f":[1E3, "1", {}], "<<": {}\n}',
      { 'a/b': '1.10', 'a/c': '12345678901234567890', d: 'false', e: 'null', f: '[1E3,"1",{}]', '<<': '{}' },
    ],
  });
  itRefuses('json', [
    ['{\n"a": 1,\n"a": "secret"\n}', 3, 'also in line 2'],
    ['{\n"some name": 1,\n"password": secret\n}', 3, 'not JSON'],
    ['secret', 1, 'not JSON'],
    ['/* one\ntwo */ {"a": 1,\n"a": "secret"}', 3, 'also in line 2'],
    ['{\n"a": 1 /* secret', 2, 'unexpected end of comment at column 8'],
    ['{\n# secret\n"a": 1}', 2, 'not JSON'],
    ['{"a":'.repeat(100_000) + '1' + '}'.repeat(100_000), 1, 'more than 100 levels'],
  ]);

  it('reads any text and any list as JSON.parse does', async () => {
    const anyIndent = fc.constantFrom('', '\t', '  ');
    await fc.assert(
      fc.asyncProperty(
        anyText,
        anyText,
        fc.array(fc.jsonValue()),
        anyIndent,
        async (name, text, list, indent) => {
          const json = JSON.stringify({ a: { [name]: text }, list }, undefined, indent);
          expect(await read('json', json)).to.deep.equal({ [`a/${name}`]: text, list: JSON.stringify(list) });
        },
      ),
      { seed: SEED, numRuns: 300 },
    );
  });
});

describe('settings in a .env file', () => {
  itReads('env', {
    'unquoted values': [
      "# note\n\nA=1.10\n  export B = x y  # note\nC=\nD=a#b=c\nE= # note\nF=$5 pa$$word$\nG=it's\nexport=1\nH=#fff",
      { A: '1.10', B: 'x y', C: '', D: 'a#b=c', E: '', F: '$5 pa$$word$', G: "it's", export: '1', H: '#fff' },
    ],
    'dollar signs': [`A='k9\\$Tw'\nB="k9$Tw"\nC="k9\\\\$Tw"`, { A: 'k9\\$Tw', B: 'k9$Tw', C: 'k9\\$Tw' }],
    'references in single quotes, and hashes of passwords': [
      "A=1\nB='${A} $A $(id)'\nC=$2y$10$N9qo8uLO",
      { A: '1', B: '${A} $A $(id)', C: '$2y$10$N9qo8uLO' },
    ],
    'an empty value after a token': [`A=${'f'.repeat(32)}\nAPI=`, { A: 'f'.repeat(32), API: '' }],
    'alternating quotes, and names with slashes': [`export db/a='it'"'"'s $HOME'`, { 'db/a': "it's $HOME" }],
    'values in backticks': ['A=`x # "y"\nB=\\n`', { A: 'x # "y"\nB=\\n' }],
    'quoted values': [
      'A="a\\n\\"b\\" \\\\ \\d # c" # note\nB=\' \\n$x\\\'\nC="1\n# 2\nD=3"\nE=""',
      { A: 'a\n"b" \\ \\d # c', B: ' \\n$x\\', C: '1\n# 2\nD=3', E: '' },
    ],
  });
  itRefuses('env', [
    ['A="1\n2"\nsecret', 3, 'neither NAME=VALUE nor a comment'],
    ['A=-----BEGIN\nsecret==', 2, 'neither NAME=VALUE'],
    ['A=one \\\n  -Dsecret=two', 2, 'neither NAME=VALUE'],
    ['A=1\nB="secret\\$Tw"', 2, 'single quotes'],
    ['A="1\nsecret\\`"', 2, 'single quotes'],
    ['A="secret\\\\\\!"', 1, 'single quotes'],
    ['APP_NAME=secret\nMAIL_FROM="${APP_NAME}"', 2, 'single quotes'],
    ['URL=secret$host/x\nhost=db1', 1, 'single quotes'],
    [`a=1\nB='1\n'"2\nsecret$a"`, 4, 'single quotes'],
    ['A=${PORT:-secret}', 1, 'single quotes'],
    ['A=$HOME/secret', 1, 'single quotes'],
    ['A=secret_$STAGE', 1, 'single quotes'],
    ['A=secret/v$API_VERSION', 1, 'single quotes'],
    ['A=$http_proxy/secret', 1, 'single quotes'],
    ['A="$(cat secret)"', 1, 'single quotes'],
    ['A=secret\\$Tw', 1, 'single quotes'],
    ["export A=$'secret\\n'", 1, 'single quotes'],
    [`A=${'x'.repeat(76)}\nsecret0=`, 2, 'continue the Base64'],
    [`A=${'x'.repeat(64)}\nABC=`, 2, 'continue the Base64'],
    [';A=secret', 1, 'a comment with #'],
    ['//A=secret', 1, 'a comment with #'],
    ['A: secret', 1, 'neither NAME=VALUE'],
    ['A=1\nB="secret\nC=2', 2, 'lacks its closing quote'],
    ['A="secret\nB="2"', 1, 'text follows the closing quote'],
    ['A=1\n<<<<<<< HEAD\nB=secret\n=======\n', 2, 'merge conflict'],
  ]);
});

describe('the format that a refused file seems to have', () => {
  for (const [text, format] of [
    ['# note\n\ndb:\n  port: 1', 'yaml'],
    ['---\na: 1', 'yaml'],
    ['# note\nexport URL=http://a: b', 'env'],
    ['{\n  "name": "shop",\n  "port": 1\n}', 'json'],
    ['{\n  // note\n  "port": 1\n}', 'json'],
    ['{"key":"a","value":"1","other":2}', undefined],
    ['app/key\nvalue', undefined],
    ['Error: context deadline exceeded', undefined],
    ['[{"a": 1}]', undefined],
  ] as const)
    it(`is ${format ?? 'none'} for ${JSON.stringify(text)}`, () =>
      expect(guessFormat(text)).to.equal(format));
});
