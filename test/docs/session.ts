import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../lab/cluster/ports.js';
import { Program, type ExitStatus } from '../../lab/cluster/program.js';
import { within } from '../../lab/cluster/waiting.js';
import { root, type Block } from './markdown.js';

/** The ports of `myconfig.txt`, which the documents name: 9001 to 9005. */
const DOCUMENTED_PORT = 9001;
const SERVERS = 5;
/** The documents put further servers on 9006 to 9008. */
const PORTS = 8;

/** These pages continue each other, on servers that the first page installs. */
export const OPERATING = [
  'teams/install',
  'teams/operating',
  'teams/members',
  'teams/backups',
  'reference/upgrading',
].map((name) => `docs/${name}.md`);

/** A shell into which a reader pastes the commands. */
export interface Shell {
  readonly name: string;
  readonly isInstalled: boolean;
  /** The command that runs the lines of a file. */
  readonly run: (file: string) => string[];
  /** Lines that make the first failure end the shell, beyond `set -e`. */
  readonly strictness: string;
}

const KNOWN_SHELLS: readonly Shell[] = [
  { name: 'bash', isInstalled: true, run: (file) => ['bash', file], strictness: '' },
  {
    name: 'zsh',
    isInstalled: spawnSync('zsh', ['--version']).status === 0,
    // zsh takes comments for arguments only in what it reads from its standard input, and only when it is interactive.
    run: (file) => ['sh', '-c', 'exec zsh -f -i <"$0"', file],
    // After a syntax error or a pattern without a match, an interactive shell only shows its next prompt.
    strictness: 'PS1= PS2=; unsetopt prompt_sp; precmd() { [ $? = 0 ] || exit 1; }',
  },
];

/** The variable selects one shell. */
export const SHELLS = KNOWN_SHELLS.filter(({ name }) => name === (process.env['SURFSTORE_SHELL'] ?? name));

/** The parts of the tree that the commands use. */
const LINKED = [
  'dist',
  'docs',
  'node_modules',
  'python',
  'test',
  'package.json',
  'LICENSE',
  '.mocharc.json',
  'run-server.sh',
  'run-client.sh',
];

/** All machines of the documents are this one, and share one `/etc/surfstore`. */
const STAND_INS = {
  chown: '',
  ssh: 'shift; exec sh -c "$*"',
  scp: 'mkdir -p "${3#*:}" && cp -Rp "$2/." "${3#*:}"',
};

/** An output that a document shows, and the file that holds the real one. */
interface Expectation {
  readonly block: Block;
  readonly command: string;
  readonly expected: string;
  readonly file: string;
}

/** The commands of a page as they are run: one script for all its blocks, as a reader who types them one by one. */
interface Script {
  readonly text: string;
  readonly expectations: readonly Expectation[];
}

/** A folder in which the commands of the documents work as in the root of the tree, on ports of its own. */
export class Workplace {
  readonly folder = mkdtempSync(join(tmpdir(), 'surfstore-docs-'));

  private isMachine = false;

  private constructor(
    private readonly firstPort: number,
    private readonly shell: Shell,
  ) {
    for (const name of LINKED) {
      symlinkSync(join(root, name), join(this.folder, name));
    }
    mkdirSync(join(this.folder, 'bin'));
    symlinkSync(join(root, 'dist/src/cli/main.js'), join(this.folder, 'bin', 'surfstore'));
    const config = readFileSync(join(root, 'myconfig.txt'), 'utf8');
    writeFileSync(join(this.folder, 'myconfig.txt'), this.toReal(config));
    writeFileSync(join(this.folder, 'curl.mjs'), curl);
    writeFileSync(join(this.folder, 'nc.mjs'), netcat);
    writeFileSync(join(this.folder, 'blocks.py'), interpreter);
  }

  static async make(shell: Shell): Promise<Workplace> {
    return new Workplace(await portsInARow(), shell);
  }

  get servers(): { id: number; host: string; port: number }[] {
    return Array.from({ length: SERVERS }, (_, id) => ({
      id,
      host: 'localhost',
      port: this.firstPort + id,
    }));
  }

  /** The documented ports, replaced by those of this place. The machine `hostN` becomes the Nth port. */
  toReal(text: string): string {
    const placed = this.isMachine ? text.replace(/\/(?:etc|mnt|var)\//g, `${this.folder}$&`) : text;
    return placed
      .replace(/\bhost(\d):9001\b/g, (_address, id: string) => `localhost:${DOCUMENTED_PORT + Number(id)}`)
      .replace(/\b900[1-8]\b/g, (port) => String(this.firstPort + Number(port) - DOCUMENTED_PORT));
  }

  toDocumented(text: string): string {
    return this.servers.reduce(
      (changed, { id, port }) => changed.replaceAll(String(port), String(DOCUMENTED_PORT + id)),
      this.isMachine ? text.replaceAll(this.folder, '') : text,
    );
  }

  /** From here on `./run-server.sh` starts nothing: the servers of this place run already. */
  pretendToStartServers(): void {
    const script = join(this.folder, 'run-server.sh');
    rmSync(script);
    writeFileSync(script, '#!/bin/sh\nexec sleep 600\n', { mode: 0o755 });
  }

  /** From here on `/etc`, `/mnt` and `/var` are in this place, and there is one user. */
  pretendToBeMachine(): void {
    const bin = join(this.folder, 'bin');
    symlinkSync(join(root, 'test/docs/systemctl.sh'), join(bin, 'systemctl'));
    for (const [name, script] of Object.entries(STAND_INS))
      writeFileSync(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    this.isMachine = true;
  }

  /** Runs the blocks one after another; throws with what went wrong and where. */
  async run(blocks: readonly Block[], deadlineMs: number): Promise<void> {
    const script = this.scriptOf(blocks);
    const program = this.paste(script.text, 'page.sh');
    try {
      // Servers that a page leaves running keep the output open.
      const status = await within(program.ended, deadlineMs, 'the end of the commands');
      this.judge(program, status, script.expectations);
    } finally {
      await program.kill();
    }
  }

  /** Starts a shell that reads this text, which is kept in a file of this name. */
  paste(text: string, name: string): Program {
    const file = join(this.folder, name);
    writeFileSync(file, `${text}\n`);
    return new Program(this.shell.run(file), { cwd: this.folder });
  }

  remove(): void {
    rmSync(this.folder, { recursive: true });
  }

  private judge(program: Program, status: ExitStatus, expectations: readonly Expectation[]): void {
    if (status !== 0) {
      const output = `${program.stdout.slice(-1_000)}${program.stderr}`;
      throw new Error(`ended with ${status} in the block at ${this.read('progress')}:\n${output}`);
    }
    for (const { block, command, expected, file } of expectations) {
      const actual = this.toDocumented(this.read(file));
      if (pattern(expected).test(actual)) continue;
      const where = `${block.page}:${block.line}: ${command}`;
      throw new Error(`${where}\nprinted\n${actual}\nand not\n${expected}`);
    }
  }

  private read(file: string): string {
    return readFileSync(join(this.folder, file), 'utf8').replaceAll('\r', '').trimEnd();
  }

  private scriptOf(blocks: readonly Block[]): Script {
    const expectations: Expectation[] = [];
    const lines = [
      this.shell.strictness,
      prelude,
      'export MACHINE=$PWD PATH=$PWD/bin:$PATH PYTHONPATH=$PWD/python',
    ];
    /** The command, with its output kept when the page shows it. */
    const add = (block: Block, command: string, expected: string | undefined): void => {
      if (expected === undefined) {
        lines.push(command);
        return;
      }
      const file = `output-${expectations.length}`;
      expectations.push({ block, command, expected, file });
      lines.push(`{ ${command}\n} >"$MACHINE/${file}"`);
    };
    for (const [index, block] of blocks.entries()) {
      const text = this.toReal(block.text);
      lines.push(`echo '${block.page}:${block.line}' >"$MACHINE/progress"`);
      switch (block.language) {
        case 'console':
          for (const { command, output } of dialogue(text)) add(block, command, this.toDocumented(output));
          break;
        case 'python':
          writeFileSync(join(this.folder, `block-${index}.py`), checkedPython(text));
          lines.push(`python_block block-${index}.py`);
          break;
        case 'ts':
          writeFileSync(join(this.folder, `block-${index}.ts`), text);
          add(block, `node --import tsx block-${index}.ts`, remarks(text, '//').join('\n'));
          break;
        default:
          add(block, text.trimEnd(), block.output);
      }
    }
    return { text: lines.join('\n'), expectations };
  }
}

/** An HTTP error is an error. A machine without curl or netcat has ones that do what the documents need. */
const prelude = `
set -eu -o pipefail
rm -f asked told
if command -v curl >/dev/null; then
  curl() { command curl --silent --show-error --fail-with-body "$@"; }
else
  curl() { node curl.mjs "$@"; }
fi
command -v nc >/dev/null || nc() { node nc.mjs "$@"; }
python_block() {
  if [ ! -p "$MACHINE/asked" ]; then
    mkfifo "$MACHINE/asked" "$MACHINE/told"
    python3 -B "$MACHINE/blocks.py" <"$MACHINE/asked" >"$MACHINE/told" &
    disown
    exec 7>"$MACHINE/asked" 8<"$MACHINE/told"
  fi
  echo "$MACHINE/$1" >&7
  read -r answer <&8
  [ "$answer" = done ]
}
`;

/** One interpreter for all blocks of a page: what a block defines is there in the next one. */
const interpreter = `
import sys, traceback
def __is(value, expected):
    assert repr(value) == expected, f"{value!r} and not {expected}"
names = {"__is": __is}
for file in sys.stdin:
    file = file.strip()
    try:
        exec(compile(open(file).read(), file, "exec"), names)
        print("done", flush=True)
    except BaseException:
        traceback.print_exc()
        print("failed", flush=True)
`;

const curl = `
import { parseArgs } from 'node:util';
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    include: { type: 'boolean', short: 'i' },
    request: { type: 'string', short: 'X' },
    data: { type: 'string', short: 'd' },
    header: { type: 'string', short: 'H', multiple: true, default: [] },
  },
});
const response = await fetch('http://' + positionals[0], {
  method: values.request ?? (values.data === undefined ? 'GET' : 'POST'),
  headers: values.header.map((header) => header.split(': ')),
  body: values.data,
});
const headers = [...response.headers].map(([name, value]) => name + ': ' + value + '\\n');
if (values.include) console.log('HTTP/1.1 ' + response.status + ' ' + response.statusText + '\\n' + headers.join(''));
process.stdout.write(await response.text());
process.exitCode = response.ok ? 0 : 22;
`;

const netcat = `
import { connect } from 'node:net';
const [host, port] = process.argv.slice(-2);
const socket = connect(Number(port), host);
process.stdin.pipe(socket);
socket.pipe(process.stdout);
`;

/** The output that is shown after `# ->`, line by line. */
function remarks(text: string, comment: '#' | '//'): string[] {
  return text.split('\n').flatMap((line) => {
    const start = line.indexOf(`${comment} -> `);
    return start < 0 ? [] : [line.slice(start + comment.length + 4).trim()];
  });
}

/** The commands after `$`, each with the output below it. */
function dialogue(text: string): { command: string; output: string }[] {
  const found: { command: string; output: string }[] = [];
  for (const line of text.trimEnd().split('\n')) {
    const last = found.at(-1);
    if (line.startsWith('$ ')) found.push({ command: line.slice(2), output: '' });
    else if (last?.command.endsWith('\\') === true) last.command += `\n${line}`;
    else if (last !== undefined) last.output += `${last.output === '' ? '' : '\n'}${line}`;
  }
  return found;
}

/** The same program, in which each expression with a remark must have that value. */
function checkedPython(text: string): string {
  const lines = text.split('\n').map((line) => {
    const [expected] = remarks(line, '#');
    if (expected === undefined) return line;
    const [, indent = '', expression = ''] = /^(\s*)(.*?)\s*# ->/.exec(line) ?? [];
    return `${indent}__is((${expression}), ${JSON.stringify(expected)})`;
  });
  return lines.join('\n');
}

/** `...` stands for anything within its line, and a line of nothing else for any lines. */
function pattern(expected: string): RegExp {
  const source = expected
    .replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
    .replace(/^\\\.\\\.\\\.$/gm, '[^]*')
    .replaceAll('\\.\\.\\.', '.*');
  return new RegExp(`^${source}$`);
}

/** The first of as many free ports in a row as the documents use. */
async function portsInARow(): Promise<number> {
  for (;;) {
    const [first = 0, ...others] = await freePorts(PORTS);
    if (others.every((port, at) => port === first + at + 1)) return first;
  }
}
