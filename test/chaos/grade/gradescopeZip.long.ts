import { expect } from 'chai';
import { execFileSync, spawnSync, type SpawnSyncReturns } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';
import { root } from '../../../lab/cluster/program.js';
import { folderWith } from './support/folders.js';

const script = join(root, 'scripts', 'gradescope-zip.sh');
const start = ['--start', 'python3 server.py {config} {id}'];

interface Results {
  readonly score: number;
  readonly output: string;
  readonly tests: readonly {
    readonly tags: readonly string[];
    readonly max_score: number;
    readonly status: string;
    readonly output: string;
  }[];
}

/** The smallest servers that start: each answers every JSON message with the same refusal. */
const REFUSAL = '{\\"code\\": \\"fail\\", \\"payload\\": {\\"message\\": \\"no\\"}}\\n';
const languages = [
  {
    name: 'Python',
    flags: ['--build', 'python3 -m py_compile server.py', '--start', 'python3 server.py {port}'],
    file: 'server.py',
    message: 'SyntaxError',
    source: `import socketserver, sys
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for _ in self.rfile:
            self.wfile.write(b"${REFUSAL}")
socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
`,
  },
  {
    name: 'C++',
    flags: ['--build', 'g++ -pthread -o server *.cc', '--start', './server {port}'],
    file: 'server.cc',
    message: 'server.cc:1:1: error: expected',
    source: `#include <arpa/inet.h>
#include <cstdlib>
#include <cstring>
#include <thread>
#include <unistd.h>
int main(int, char **argv) {
  sockaddr_in address{AF_INET, htons(atoi(argv[1])), {htonl(INADDR_LOOPBACK)}};
  int listener = socket(AF_INET, SOCK_STREAM, 0);
  if (bind(listener, (sockaddr *)&address, sizeof address) || listen(listener, 16)) return 1;
  for (;;)
    std::thread([client = accept(listener, nullptr, nullptr)] {
      const char *refusal = "${REFUSAL}";
      for (char byte; read(client, &byte, 1) == 1;)
        if (byte == '\\n') send(client, refusal, strlen(refusal), MSG_NOSIGNAL);
      close(client);
    }).detach();
}
`,
  },
  {
    name: 'Java',
    flags: ['--build', 'javac *.java', '--start', 'java Server {port}'],
    file: 'Server.java',
    message: 'Server.java:1: error: class, interface',
    source: `// Without a locale, javac 17 refuses this name: Zoë
import java.io.*;
import java.net.*;
class Server {
  public static void main(String[] args) throws IOException {
    ServerSocket listener = new ServerSocket(Integer.parseInt(args[0]), 16, InetAddress.getByName("127.0.0.1"));
    for (;;) {
      Socket client = listener.accept();
      new Thread(() -> {
        try (BufferedReader lines = new BufferedReader(new InputStreamReader(client.getInputStream()))) {
          while (lines.readLine() != null) client.getOutputStream().write("${REFUSAL}".getBytes());
        } catch (IOException closed) {}
      }).start();
    }
  }
}
`,
  },
];

function zip(args: readonly string[], path = process.env['PATH']): SpawnSyncReturns<string> {
  return spawnSync('bash', [script, ...args], { encoding: 'utf8', env: { ...process.env, PATH: path } });
}

/** A PATH that begins with these shell scripts. */
function pathWith(scripts: Readonly<Record<string, string>>): string {
  const folder = temporaryFolder();
  for (const [name, text] of Object.entries(scripts))
    writeFileSync(join(folder, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  return `${folder}:${process.env['PATH'] ?? ''}`;
}

/** Makes a zip file without git and tar, and returns the folder into which it was unpacked. */
function unpackedZip(...args: readonly string[]): string {
  const file = join(temporaryFolder(), 'the autograder.zip');
  const made = zip([...args, `--out=${file}`], pathWith({ git: 'exit 1', tar: 'exit 1' }));
  expect(made.status, made.stderr).to.equal(0);
  const source = temporaryFolder();
  execFileSync('python3', ['-m', 'zipfile', '-e', file, source]);
  return source;
}

/** Grades as Gradescope does, in an environment without a locale. */
function grade(source: string, files: Readonly<Record<string, string>>): Results {
  const autograder = temporaryFolder();
  cpSync(source, join(autograder, 'source'), { recursive: true });
  cpSync(folderWith(files), join(autograder, 'submission'), { recursive: true });
  const env = { PATH: process.env['PATH'], AUTOGRADER: autograder };
  execFileSync('bash', [join(source, 'run_autograder')], { env, cwd: '/', stdio: 'pipe' });
  return JSON.parse(readFileSync(join(autograder, 'results', 'results.json'), 'utf8')) as Results;
}

describe('grade: the autograder for Gradescope', function () {
  this.timeout(120_000);
  after(stopEverything);

  it('grades a submission with the flags that the zip file was built with', () => {
    const rubric = join(
      folderWith({ 'my.yaml': 'version: 2\npoints: { election: 40, replication: 60 }\n' }),
      'my.yaml',
    );
    const source = unpackedZip(...start, '--part', 'election', '--rubric', rubric);
    const { score, tests } = grade(source, { 'server.py': 'import no_such_module\n' });
    expect(score).to.equal(0);
    const counted = tests.filter((test) => test.max_score > 0);
    expect(counted.reduce((sum, test) => sum + test.max_score, 0)).to.be.closeTo(40, 1e-9);
    expect(counted[0]?.output).to.contain('no_such_module');
  });

  it('confines a submission unless the zip file was built with --no-confine', () => {
    const folderOf = (...flags: readonly string[]): string | undefined => {
      const source = unpackedZip(...start, '--part', 'election', ...flags);
      return grade(source, { 'server.py': 'import os\nraise SystemExit(os.getcwd())\n' }).tests[0]?.output;
    };
    expect(folderOf()).to.contain('/surfstore-submission-');
    expect(folderOf('--no-confine')).to.match(/\/submission$/m);
  });

  it('holds only the grader, and no solution', () => {
    const source = unpackedZip(...start);
    const paths = readdirSync(source, { recursive: true, encoding: 'utf8' });
    const files = paths.filter((path) => statSync(join(source, path)).isFile());
    expect(files).to.have.members([
      ...['setup.sh', 'run_autograder', 'flags', 'packages', 'surfstore/dist/chaos/grade/main.js'],
      ...['surfstore/package.json', 'surfstore/LICENSE', 'surfstore/THIRD-PARTY-LICENSES'],
    ]);
    const solution = /becomeLeader|prevLogIndex|voted_for|serve_forever|sourceMappingURL/g;
    for (const path of files)
      expect(readFileSync(join(source, path), 'utf8').match(solution), path).to.equal(null);
  });

  for (const { name, flags, file, source, message } of languages)
    it(`builds and starts a submission in ${name}, and shows the compiler's message for a wrong one`, () => {
      const unpacked = unpackedZip('--assignment', 'messages', ...flags);
      // These servers can do no more than start.
      appendFileSync(join(unpacked, 'flags'), '--only\0starts\0');
      const right = grade(unpacked, { [file]: source });
      expect(right.tests[0]?.status, right.tests[0]?.output).to.equal('passed');
      const wrong = grade(unpacked, { [`project/${file}`]: `) ${source}` });
      expect(wrong.score).to.equal(0);
      expect(wrong.tests[0]?.output).to.contain('The build failed').and.contain(message);
    });

  it('says which program the image lacks', () => {
    const { score, output } = grade(unpackedZip(...start, '--build', 'no-such-compiler'), {});
    expect(score).to.equal(0);
    expect(output).to.contain('tell your instructor').and.contain('the build needs no-such-compiler');
  });

  it('installs the packages without questions, and fails if it cannot', () => {
    const autograder = temporaryFolder();
    const source = unpackedZip(...start, '--packages', 'g++ make', '--packages=cmake,default-jdk');
    cpSync(source, join(autograder, 'source'), { recursive: true });
    const setUp = (aptGet: string): SpawnSyncReturns<string> => {
      const env = { PATH: pathWith({ 'apt-get': aptGet, curl: 'exit 1' }), AUTOGRADER: autograder };
      return spawnSync('bash', [join(source, 'setup.sh')], { env, encoding: 'utf8' });
    };
    const { status, stdout, stderr } = setUp('echo "$DEBIAN_FRONTEND $*"');
    expect(status, stderr).to.equal(0);
    expect(stdout).to.contain('noninteractive install -y g++ make cmake default-jdk\n');
    expect(setUp('case $* in *cmake*) exit 100 ;; esac').status).not.to.equal(0);
  });

  for (const { what, scripts } of [
    { what: 'a file cannot be copied', scripts: { cp: 'exit 1' } },
    { what: 'the grader in it is damaged', scripts: { cp: 'head -c 1000 "$1" >"$2"' } },
    { what: 'it is written only in part', scripts: { python3: '[ "$1" = - ] && echo PK >"$3"' } },
  ])
    it(`fails, and leaves no zip file, if ${what}`, () => {
      const file = join(folderWith({ 'autograder.zip': 'of an earlier run' }), 'autograder.zip');
      const { status, stderr } = zip([...start, '--out', file], pathWith(scripts));
      expect(status).to.equal(2);
      expect(stderr).to.contain('could not be made');
      expect(existsSync(file)).to.equal(false);
    });

  for (const { args, complaint } of [
    { args: [], complaint: '--start is missing' },
    { args: ['--start', 'python3 server.py {id}'], complaint: '--start has no {config}' },
    { args: [...start, '--only', 'starts'], complaint: '--only gives no score' },
    { args: [...start, '--until-failure'], complaint: '--until-failure never ends' },
    { args: [...start, '--cwd', 'here'], complaint: '--cwd is not for Gradescope' },
    { args: [...start, '--rubric', 'no.yaml'], complaint: 'the rubric cannot be read' },
    { args: [...start, '--packages', 'g++; make'], complaint: 'g++; is not the name of a Debian package' },
    { args: [...start, '--out', 'no/such.zip'], complaint: 'the folder of no/such.zip does not exist' },
  ])
    it(`is not built, with the message: ${complaint}`, () => {
      const { status, stderr } = zip(args);
      expect(status).to.equal(2);
      expect(stderr).to.contain(complaint);
    });
});
