import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect } from 'chai';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  stopEverything,
  temporaryFile,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { Program, surfstore } from '../../lab/cluster/program.js';
import { pause, until } from '../../lab/cluster/waiting.js';
import { install } from '../../lab/etcd/installation.js';
import { MetadataClient } from '../../src/client/index.js';

const NGINX = '/usr/sbin/nginx';
/** Notes in the file `serving` when it begins and ceases to answer, so that the test misses no moment. */
const WEB_SERVER = `
const { GREETING } = process.env;
const port = process.argv[1];
const note = (change) => GREETING === 'hang' || require('fs').appendFileSync('serving', change + '\\n');
if (GREETING === 'exit') process.exit(1);
require('http')
  .createServer((request, response) => GREETING === 'hang' || response.end(port + ' ' + GREETING))
  .listen(port, '127.0.0.1', () => note(1));
process.on('SIGTERM', () => { note(-1); process.exit(); });`;
const RENDER = `grep -o '127[0-9.:]*' | sed 's/.*/server & max_fails=0;/' > servers.new
mv servers.new servers.conf
${NGINX} -p "$PWD" -c nginx.conf -s reload`;

async function ask(port: number): Promise<string> {
  // A reload closes the connections that `fetch` would keep.
  const [response] = (await once(get({ host: '127.0.0.1', port, agent: false }), 'response')) as [
    IncomingMessage,
  ];
  return text(response);
}

async function startNginx(cwd: string, port: number): Promise<void> {
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${name};`,
  );
  writeFileSync(join(cwd, 'servers.conf'), '');
  writeFileSync(
    join(cwd, 'nginx.conf'),
    `daemon off; pid pid; error_log stderr notice; events {}
    http { access_log off; ${paths.join(' ')}
      upstream shop { include servers.conf; server 127.0.0.1:${port} down; }
      server { listen 127.0.0.1:${port}; location / { proxy_pass http://shop; } } }`,
  );
  const nginx = new Program([NGINX, '-p', cwd, '-c', 'nginx.conf']);
  await until('nginx', () => nginx.stderr.includes('start worker process'), LONG_TIMEOUT_MS);
}

describe('three copies of a web server behind nginx', () => {
  after(stopEverything);

  it('keep two answering through a good commit, one that exits, one that hangs, and the undo', async function () {
    if (install(['nginx', 'curl']).length > 0) this.skip();
    const cluster = await Cluster.start(1, { inProcess: true, up: [0] });
    const client = cluster.connect(MetadataClient);
    await client.keepHistory({ keys_bytes: 2 ** 20 });
    const cwd = temporaryFolder();
    const options = { cwd, env: { SURFSTORE_CLUSTER: cluster.configFile } };
    const commit = (note: string) => {
      const file = temporaryFile('shop.yaml', `greeting: ${note}\n`);
      return callSurfstore(
        ['kv', 'import', file, '--format', 'yaml', '--prefix', 'shop/', '--note', note],
        options,
      ).output();
    };
    await commit('first');

    const [front = 0, ...ports] = await freePorts(4);
    await startNginx(cwd, front);
    surfstore(['watch', 'services/', '--keys', '--settle', '0s', '--', 'sh', '-ec', RENDER], options);
    const copies = ports.map((port) =>
      surfstore(
        [
          ...['run', 'shop/', '--restart', '--settle', '100ms', '--one-at-a-time', 'locks/shop'],
          ...[
            '--check',
            `curl -fs --noproxy '*' 127.0.0.1:${port}`,
            '--check-timeout',
            '3s',
            '--trial',
            '100ms',
          ],
          ...[
            '--register',
            `services/${port}=127.0.0.1:${port}`,
            '--',
            process.execPath,
            '-e',
            WEB_SERVER,
            String(port),
          ],
        ],
        options,
      ),
    );
    const allAnswer = async (greeting: string) => {
      const missing = new Set(ports.map((port) => `${port} ${greeting}`));
      await until(
        greeting,
        async () => missing.delete(await ask(front)) && missing.size === 0,
        LONG_TIMEOUT_MS,
      );
    };
    const allHaveFallenBack = async (problem: string) => {
      await until(
        problem,
        () => copies.every(({ stderr }) => stderr.includes(`do not work: ${problem}`)),
        LONG_TIMEOUT_MS,
      );
      await (await client.lock('locks/shop', { ttlMs: 60_000 })).release();
      await allAnswer('second');
    };
    await allAnswer('first');

    const answers = new Set<string>();
    const done = new AbortController();
    const visitor = (async () => {
      while (!done.signal.aborted) {
        answers.add(await ask(front).catch(String));
        await pause();
      }
    })();
    try {
      await commit('second');
      await allAnswer('second');
      await (await client.lock('locks/shop', { ttlMs: 60_000 })).release();
      await commit('exit');
      await allHaveFallenBack('the command has exited');
      await commit('hang');
      await allHaveFallenBack('the check has not ended');
      // Undone one by one, the commit that exits would come back in between.
      const [, advice = ''] = /.*run: surfstore (.*)/s.exec(copies[0]?.stderr.trim() ?? '') ?? [];
      await callSurfstore(advice.split(' '), options).output();
      await allAnswer('second');
    } finally {
      done.abort();
      await visitor;
    }

    expect((await client.getRecords({ keys: ['shop/greeting'] })).keys[0]).to.include({ value: 'second' });
    for (const answer of answers) expect(answer).to.match(/^\d+ (?:first|second)$/);
    const changes = readFileSync(join(cwd, 'serving'), 'utf8').trim().split('\n').map(Number);
    let serving = 0;
    const counts = changes.map((change) => (serving += change)).slice(ports.length);
    expect([Math.min(...counts), serving]).to.deep.equal([2, 3]);
    expect(copies.filter(({ hasEnded }) => hasEnded)).to.deep.equal([]);
  });
});
