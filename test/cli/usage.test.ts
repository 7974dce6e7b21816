import { expect } from 'chai';
import type { Command } from 'commander';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { endExport } from '../../src/cli/exchange/exportOutput.js';
import { createProgram } from '../../src/cli/program.js';
import { pathOf } from '../../src/cli/shared/commandPath.js';
import { messageOf } from '../../src/util/errors.js';

const FILE = join(import.meta.dirname, '..', '..', 'myconfig.txt');
const DEFAULT = 'default:1';

const commandsOf = (command: Command): Command[] => [command, ...command.commands.flatMap(commandsOf)];
const wordsOf = (line: string) =>
  [...line.matchAll(/'[^']*'|\S+/g)].map(([word]) => word.replaceAll("'", ''));

/** The arguments that the command of this line would run with, or its error message. */
async function parsed(
  line: string,
  cluster = '',
): Promise<{ args?: string[]; flags?: object; error?: string }> {
  const program = await createProgram(wordsOf(line));
  const before = process.env.SURFSTORE_CLUSTER;
  process.env.SURFSTORE_CLUSTER = cluster;
  let result = {};
  for (const command of commandsOf(program)) {
    command.configureOutput({ outputError: () => undefined });
    if (command.commands.length === 0)
      command.action(() => void (result = { args: command.args, flags: command.opts() }));
  }
  try {
    program.parse(wordsOf(line), { from: 'user' });
    return result;
  } catch (error) {
    return { error: messageOf(error) };
  } finally {
    // Parsing `kv export` begins an export, which only the replaced action would end.
    endExport(false);
    if (before === undefined) delete process.env.SURFSTORE_CLUSTER;
    else process.env.SURFSTORE_CLUSTER = before;
  }
}

function helpOf(command: Command): string {
  let text = '';
  command.configureOutput({ writeOut: (part) => (text += part) }).outputHelp();
  return text;
}

describe('command line: help', () => {
  let program: Command;
  let commands: Command[];
  before(async () => {
    program = await createProgram();
    commands = commandsOf(program);
  });

  it('is the same for a command that is loaded alone, without the server', async () => {
    for (const command of commands.filter((each) => each.commands.length === 0)) {
      const alone = commandsOf(await createProgram(pathOf(command).split(' ')));
      const paths = alone.map(pathOf);
      expect(helpOf(alone[paths.indexOf(pathOf(command))])).to.equal(helpOf(command));
      expect(paths.includes('server'), pathOf(command)).to.equal(pathOf(command) === 'server');
    }
  });

  it('fits into 100 columns', () => {
    const lines = commands.flatMap((command) => helpOf(command).split('\n'));
    expect(lines.filter(({ length }) => length > 100)).to.deep.equal([]);
  });

  it('lists every command in a group, on one line', () => {
    const help = helpOf(program);
    expect(help).not.to.include('Commands:');
    for (const command of program.commands)
      expect(help).to.match(new RegExp(`^  ${command.name()} +${command.summary()}$`, 'm'));
  });

  it('has an example for every command, which that command accepts', async () => {
    // The other commands pass --help on to a program of their own.
    const documented = commands.filter(({ registeredArguments: [first] }) => first?.name() !== 'args');
    for (const command of documented) {
      const examples = helpOf(command).match(/(?<=^ {2}surfstore )[^<>&\n]*/gm) ?? [];
      expect(examples, pathOf(command)).not.to.be.empty;
      for (const example of examples)
        expect(
          await parsed(example, / (?:myconfig|cluster)\.txt/.test(example) ? '' : DEFAULT),
          example,
        ).to.have.property('args');
    }
  });

  it('takes --json wherever it takes -o json', async () => {
    const formatted = commands.filter(({ options }) => options.some(({ long }) => long === '--output'));
    expect(formatted).to.have.length.above(5);
    for (const command of formatted) {
      const args = command.registeredArguments
        .filter(({ required }) => required)
        .map(() => FILE)
        .join(' ');
      expect((await parsed(`${pathOf(command)} ${args} --json`)).flags, pathOf(command)).to.include({
        output: 'json',
      });
    }
  });
});

describe('command line: the default cluster', () => {
  for (const [line, args] of [
    ['status', [DEFAULT]],
    ['status other:2', ['other:2']],
    ['kv get user:42', [DEFAULT, 'user:42']],
    ['kv get other:2 user:42', ['other:2', 'user:42']],
    ['kv put pets cat dog', [DEFAULT, 'pets', 'cat', 'dog']],
    ['kv put --ttl 5s -- user:42 alice', [DEFAULT, 'user:42', 'alice']],
    ['kv put localhost:2 pets cat', ['localhost:2', 'pets', 'cat']],
    ['kv put http://127.0.0.1:2/ pets cat', ['http://127.0.0.1:2/', 'pets', 'cat']],
    [`kv put ${DEFAULT} pets cat`, [DEFAULT, 'pets', 'cat']],
    [`kv put ${FILE} pets`, [FILE, 'pets']],
    ['kv list services/', [DEFAULT, 'services/']],
    [`put ${FILE}`, [DEFAULT, FILE]],
    [`put ${import.meta.filename} copy`, [DEFAULT, import.meta.filename, 'copy']],
    ['put other:2 a.txt', ['other:2', 'a.txt']],
    ['lock deploy -- echo one two', [DEFAULT, 'deploy', 'echo', 'one', 'two']],
    ['lock db:5432 -- echo hi', [DEFAULT, 'db:5432', 'echo', 'hi']],
    ['run -- db:5432/ app/ -- echo -- hi', [DEFAULT, 'db:5432/', 'app/']],
    ['watch --keys -- db:5432 -- echo', [DEFAULT, 'db:5432']],
    [`lock ${FILE} deploy -- echo`, [FILE, 'deploy', 'echo']],
    ['sync folder 4096', [DEFAULT, 'folder', '4096']],
    ['transfer 2', [DEFAULT, '2']],
  ] as const)
    it(line.replace(FILE, 'FILE').replace(import.meta.filename, 'OTHER_FILE'), async () => {
      expect((await parsed(line, DEFAULT)).args).to.deep.equal(args);
    });

  it('is not guessed when the first argument may be a server or a key', async () => {
    for (const line of ['kv put user:42 alice', 'kv list https://example.org', 'watch db:9001'])
      expect((await parsed(line, DEFAULT)).error, line).to.include('may be a server or a name');
  });

  it('is not used beside a cluster file whose labels have no numbers', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'surfstore-usage-'));
    try {
      const file = join(folder, 'cluster.txt');
      writeFileSync(file, 'M: 1\nmetadata: localhost:9001\n');
      expect((await parsed(`kv put '${file}' pets cat`, DEFAULT)).args).to.deep.equal([file, 'pets', 'cat']);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });

  it('is not used by commands that need a cluster file', async () => {
    expect((await parsed('server 0', DEFAULT)).error).to.include("missing required argument 'id'");
  });

  it('changes nothing while the variable is not set', async () => {
    expect((await parsed('kv put user:42 alice')).args).to.deep.equal(['user:42', 'alice']);
  });
});

describe('command line: mistakes', () => {
  for (const [line, message] of [
    ['kv add', 'Did you mean kv set?'],
    ['ls', 'Did you mean files?'],
    ['statsu', 'Did you mean status?'],
    [
      'kv get pets',
      'the cluster is missing: give a cluster file, or the HOST:PORT or URL of a server, before "pets"',
    ],
    ['kv get localhost:1', "missing required argument 'key': name of the key"],
    ['--json status', 'put flags after the name of the command'],
    ['version', 'use --version'],
  ] as const)
    it(line, async () => expect((await parsed(line)).error).to.include(message));
});
