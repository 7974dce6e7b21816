import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { Program, surfstoreCommand, type ProgramOptions } from '../../lab/cluster/program.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';
import { shellWord } from '../../src/util/shellWord.js';

/** Runs a shell script in which `surfstore`, or `"${main[@]}"`, is the product; `onTerminal` gives it a terminal. */
export async function runScript(script: string, options: ProgramOptions, onTerminal = false) {
  const terminal = ['python3', '-B', join(import.meta.dirname, 'python', 'terminal.py')];
  const shell = ['bash', '-c', `main=("$@"); surfstore() { "\${main[@]}" "$@"; }; ${script}`, 'bash'];
  // A terminal stands for a person, also when the tests run in CI.
  const env = { ...(onTerminal && { CI: '' }), ...options.env };
  const program = new Program([...(onTerminal ? terminal : []), ...shell, ...surfstoreCommand], {
    ...options,
    env,
  });
  return { status: await program.closed, stdout: program.stdout, stderr: program.stderr };
}

/** Sends the working directory, the arguments and the environment to the test, and runs the reply. */
const CALL = `surfstore() {
  local socket reply
  exec {socket}<>"/dev/tcp/127.0.0.1/$port_of_test"
  { printf '%s\\0' "$PWD" "$(umask)" $# "$@"; env -0; printf 'END\\0'; } >&"$socket"
  reply=$(cat <&"$socket")
  exec {socket}>&-
  eval "$reply"
}`;
/** Arguments of commands that read stdin or a pipe, print bytes, or handle signals. */
const NEEDS_PROCESS = /^(?:-|\/dev\/.*|transact|cat|--raw|lock|watch|--watch|follow|keep-alive|server)$/;
let isCalling = false;

/**
 * Like {@link runScript}, but `surfstore` calls the command as a function of this process, unless the command needs a
 * process or runs beside another command. Its stderr then follows its stdout.
 */
export async function runScriptInProcess(script: string, options: ProgramOptions) {
  const server = createServer((socket) => {
    let request = '';
    socket.setEncoding('utf8').on('data', (text: string) => {
      request += text;
      if (request.endsWith('\0END\0'))
        void replyTo(request.split('\0').slice(0, -2)).then(
          (reply) => socket.end(reply),
          (error: unknown) => socket.end(`echo ${shellWord(String(error))} >&2; exit 125`),
        );
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  return runScript(`port_of_test=${port}; ${CALL}; ${script}`, options).finally(() => server.close());
}

async function replyTo([cwd = '', umask = '', count = '', ...words]: string[]): Promise<string> {
  const args = words.splice(0, Number(count));
  const env = Object.fromEntries(words.map((word) => word.split(/=(.*)/s) as [string, string]));
  const needsProcess = args.some((word) => NEEDS_PROCESS.test(word)) || env['TZ'] !== process.env['TZ'];
  if (isCalling || needsProcess) return '"${main[@]}" "$@"';
  const ownUmask = process.umask(umask);
  isCalling = true;
  const command = callSurfstore(args, { cwd, env });
  const status = await command.closed.finally(() => {
    isCalling = false;
    process.umask(ownUmask);
  });
  return `printf %s ${shellWord(command.stdout)}; printf %s ${shellWord(command.stderr)} >&2; return ${status}`;
}
