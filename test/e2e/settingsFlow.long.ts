import { readFileSync, writeFileSync } from 'node:fs';
import { once } from 'node:events';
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
import { Program, surfstore } from '../../lab/cluster/program.js';
import { ClusterSecrets, newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';
import { install } from '../../lab/etcd/installation.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { MetadataClient } from '../../src/client/index.js';

const RENDER = `jq -r '"return 200 \\(."shop/a" + " " + ."shop/b" | @json);"' > answer.new
mv answer.new answer.conf
/usr/sbin/nginx -p "$PWD" -c nginx.conf -s reload`;

describe('settings, from a commit to running programs', function () {
  this.timeout(4 * LONG_TIMEOUT_MS);
  after(stopEverything);

  it('reach nginx and a program whole, with TLS and a limited token, while leaders are killed', async function () {
    if (install(['nginx', 'jq']).length > 0) this.skip();
    const cluster = await Cluster.prepare(3, [], { durable: true });
    const secrets = new ClusterSecrets(cluster);
    const [peer = '', reader = '', writer = ''] = [1, 2, 3].map(newToken);
    await secrets.certs();
    for (const id of [0, 1, 2])
      secrets.copyTo(id, [`peer ${peer}`, `read:keys=shop/ ${reader} shop`, `write:keys=shop/ ${writer} ci`]);
    await Promise.all([0, 1, 2].map((id) => cluster.startServer(id, secrets.flagsOf(id))));
    const cwd = temporaryFolder();
    const as = (token: string, ...args: string[]) =>
      surfstore(args, {
        cwd,
        env: { SURFSTORE_CLUSTER: cluster.configFile, SURFSTORE_CA: secrets.ca, SURFSTORE_TOKEN: token },
      });
    const commit = (value: string) => {
      const file = temporaryFile('shop.yaml', `a: ${value}\nb: ${value}\n`);
      return as(
        writer,
        'kv',
        'import',
        file,
        '--format',
        'yaml',
        '--prefix',
        'shop/',
        '--note',
        value,
      ).output();
    };
    await commit('first');

    const [port = 0] = await freePorts(1);
    const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
      (name) => `${name}_temp_path ${name};`,
    );
    writeFileSync(join(cwd, 'answer.conf'), 'return 200 "none none";');
    writeFileSync(
      join(cwd, 'nginx.conf'),
      `daemon off; pid pid; error_log stderr notice; events {}
      http { access_log off; ${paths.join(' ')} server { listen 127.0.0.1:${port}; include answer.conf; } }`,
    );
    const nginx = new Program(['/usr/sbin/nginx', '-p', cwd, '-c', 'nginx.conf']);
    await until('nginx', () => nginx.stderr.includes('start worker process'), LONG_TIMEOUT_MS);
    const watch = as(reader, 'watch', 'shop/', '--keys', '--settle', '50ms', '--', 'sh', '-ec', RENDER);
    const run = as(
      reader,
      'run',
      'shop/',
      '--restart',
      '--settle',
      '50ms',
      '--',
      'sh',
      '-c',
      'echo $A $B; exec sleep 600',
    );
    const answers = new Set<string>();
    const ask = async () => {
      // A reload closes the connections that `fetch` would keep.
      const [response] = (await once(get({ host: '127.0.0.1', port, agent: false }), 'response')) as [
        IncomingMessage,
      ];
      const answer = await text(response);
      answers.add(answer);
      return answer;
    };
    const bothHave = (value: string) =>
      until(
        value,
        async () => (await ask()) === `${value} ${value}` && run.stdout.endsWith(`${value} ${value}\n`),
        LONG_TIMEOUT_MS,
      );
    await bothHave('first');
    await commit('second');
    await bothHave('second');
    await as(writer, 'revert', 'shop/', '--prefix', '--keys', '--by-note', 'second').output();
    await bothHave('first');

    const client = cluster.connect(MetadataClient, { token: writer, ca: readFileSync(secrets.ca, 'utf8') });
    let count = 0;
    const write = async () => {
      const value = String((count += 1));
      await client.transact(
        [
          { key: 'shop/a', value },
          { key: 'shop/b', value },
        ],
        { deadlineMs: LONG_TIMEOUT_MS },
      );
    };
    const writeUntilSeen = () => {
      const { size } = answers;
      return until(
        'new answers',
        () =>
          write()
            .then(ask)
            .then(() => answers.size > size + 3),
        LONG_TIMEOUT_MS,
      );
    };
    for (let kills = 0; kills < 3; kills += 1) {
      const status = await as(peer, 'status', '--wait-leader', '30s', '--json').output();
      const { id: leader } =
        (JSON.parse(status) as { id: number; role: string }[]).find(({ role }) => role === 'leader') ??
        expect.fail();
      await Promise.all([writeUntilSeen(), cluster.kill(leader)]);
      await cluster.startServer(leader, secrets.flagsOf(leader));
    }
    await write();
    await bothHave(String(count));
    for (const pair of [...answers, ...run.stdout.trim().split('\n')]) expect(pair).to.match(/^(\w+) \1$/);
    expect([watch.hasEnded, run.hasEnded, watch.stderr.includes('surfstore:')]).to.deep.equal([
      false,
      false,
      false,
    ]);
  });
});
