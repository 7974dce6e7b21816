import { expect } from 'chai';
import { Cluster, stopEverything, temporaryFile, temporaryFolder } from '../../lab/cluster/cluster.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { HistoryServer } from './historyServer.js';
import { runScript, runScriptInProcess } from './shell.js';

describe('a command that is printed as advice', () => {
  const server = new HistoryServer();

  /** A script that runs the first command after these words, without a default cluster. */
  function adviceAfter(words: string, text: string): string {
    const [, command] = new RegExp(`${words}.*?: (surfstore .*)`).exec(text) ?? [];
    expect(command, text).to.be.a('string');
    return `unset SURFSTORE_CLUSTER; ${command ?? ''}`;
  }
  const asAdmin = (script: string): string => `SURFSTORE_TOKEN=$ADMIN_TOKEN; ${script}`;
  const set = (value: string, ...keys: string[]): Promise<number> =>
    server.write(...keys.map((key) => ({ key, value })));

  it('undoes a revert alone, even if the same author writes with the same note', async () => {
    const to = await set('good', 'app/u/a', 'app/u/b', 'app/u/d');
    await set('bad', 'app/u/a', 'app/u/d');
    const printed = await server.output(
      `surfstore revert app/u/ --prefix --keys --to ${to} --note ''; surfstore kv set app/u/c later`,
    );
    await set('later', 'app/u/b', 'app/u/d');
    await server.expectFailure(adviceAfter('to undo', printed), 1, '"app/u/d" was not reverted');
    expect(await server.values('app/u/a', 'app/u/b', 'app/u/c', 'app/u/d')).to.deep.equal([
      'bad',
      'later',
      'later',
      'later',
    ]);
  });

  it('leaves the writes that lie between those of the revert', async () => {
    // Each of these values needs a transaction of its own.
    const keys = Array.from({ length: 8 }, (_, at) => `app/w/${at}`);
    const to = await set('x'.repeat(40_000), ...keys);
    await set('bad', ...keys);
    const ended = new AbortController();
    const revert = server
      .output(`surfstore revert app/w/ --prefix --keys --to ${to} | tail -n 1`)
      .finally(() => ended.abort());
    // Writes as soon as the revert has begun, because a constant load would fill the history.
    const others: string[] = [];
    do {
      if ((await server.values('app/w/0'))[0] === 'bad' || others.length === 50) continue;
      others.push(`app/w/other${others.length}`);
      await set('kept', ...others.slice(-1));
    } while (!ended.signal.aborted);
    await server.output(adviceAfter('to undo', await revert));
    expect(await server.values(...keys, ...others)).to.deep.equal([
      ...keys.map(() => 'bad'),
      ...others.map(() => 'kept'),
    ]);
  });

  it('undoes the permissions and folders of a revert, and not those of a later sync', async () => {
    const sync = 'surfstore sync . --tree --prefix app/t/ >/dev/null';
    await server.output(`umask 022; mkdir old; for f in a b m; do echo good >$f; done; ${sync}`);
    const to = await server.revision();
    const printed = await server.output(
      `umask 022; echo bad >a; chmod 600 m; rmdir old; ${sync}; surfstore revert app/t/ --prefix --to ${to}; ${sync}
       test -d old; chmod 640 b; mkdir new; echo later >c; ${sync}`,
    );
    await server.output(adviceAfter('to undo', printed));
    expect(await server.output(`${sync}; cat a c; stat -c %a b m; echo */`)).to.equal(
      'bad\nlater\n640\n600\nnew/\n',
    );
  });

  it('keeps an odd name and the timeout, but not the query of a URL, also on a terminal', async () => {
    const name = "-it's $(x)\n surfstore health ";
    await set('old', name);
    await server.write({ key: name, delete: true });
    const { stdout } = await runScript(
      asAdmin(
        `surfstore undelete 'http://localhost:${server.port}/ui/?token=secret' --keys --timeout 1m -- "$NAME"`,
      ),
      { env: { ...server.env, NAME: name } },
      true,
    );
    expect(stdout).to.include('--timeout 60s').and.not.include('secret');
    await server.output(asAdmin(adviceAfter('to undo', stdout)));
    expect(await server.values(name)).to.deep.equal([undefined]);
  });

  it('selects one author in the log, and replaces a cluster file that was a pipe', async () => {
    await set('good', 'app/l/a', 'app/l/b');
    await server.output('surfstore kv set app/l/a bad --note deploy');
    await set('later', 'app/l/b');
    const log = await server.output('surfstore kv log <(cat "$SURFSTORE_CLUSTER") app/l/ --prefix');
    await server.output(adviceAfter('to undo only .*"deploy"', log));
    expect(await server.values('app/l/a', 'app/l/b')).to.deep.equal(['good', 'later']);
    expect(await server.output('surfstore kv log app/l/ --prefix')).not.to.include('undo only the commit');
  });

  it('covers all lines of a revert in the log', async () => {
    await set('old', 'app/r/b');
    await server.output(
      "surfstore kv set app/r/a new --note 'revert to 1'; surfstore kv delete app/r/b --note 'revert to 1'",
    );
    const log = await server.output('surfstore kv log app/r/ --prefix');
    await server.output(adviceAfter('to undo only', log));
    expect(await server.values('app/r/a', 'app/r/b')).to.deep.equal([undefined, 'old']);
  });

  it('leaves an argument alone that looks like a command', async () => {
    const { stderr } = await server.run("surfstore sync 'no/my surfstore status notes'");
    expect(stderr).to.include('no/my surfstore status notes');
  });

  it('restores an expiring key, and no other', async () => {
    const to = await set('good', 'app/e/a', 'app/e/b');
    await server.write({ key: 'app/e/a', value: 'bad', ttl_ms: 3_600_000 });
    const { stderr } = await server.run(`surfstore revert app/e/ --prefix --keys --to ${to}`);
    await set('later', 'app/e/b');
    await server.output(adviceAfter('did not expire', stderr));
    expect(await server.values('app/e/a', 'app/e/b')).to.deep.equal(['good', 'later']);
  });

  it('has the cluster even if a server has written it', async () => {
    await server.client.keepHistory({ keys_bytes: 0 });
    const { stderr } = await server.run(
      `cp "$SURFSTORE_CLUSTER" 'my cluster'; surfstore kv log 'my cluster' app/k`,
    );
    await server.output(asAdmin(adviceAfter('turn the history on', stderr)));
    expect((await server.client.getHistory()).keys.bytes_max).to.equal(16 * 2 ** 20);
  });
});

describe('the monitoring of a cluster', () => {
  afterEach(stopEverything);

  it('needs no access to names or values', async () => {
    const peer = newToken();
    const monitor = newToken();
    const flags = ['--etcd', '--tokens', temporaryFile('tokens', `peer ${peer}\nmonitor ${monitor}\n`)];
    const cluster = await Cluster.start(1, { flags, inProcess: true });
    const origin = `http://localhost:${cluster.port(0)}`;
    const { status, stdout, stderr } = await runScriptInProcess(
      `SURFSTORE_TOKEN=${peer} surfstore kv set hidden hidden && surfstore health --wait 60s --json && surfstore status --json`,
      { env: { SURFSTORE_CLUSTER: origin, SURFSTORE_TOKEN: monitor } },
    );
    expect(status, stderr).to.equal(0);
    expect(stdout).not.to.include('hidden');
    const key = btoa('hidden');
    const requests: (readonly [path: string, answer: string, body?: object])[] = [
      ['/metrics', 'surfstore_server_ready'],
      ['/admin/status', 'raft_term'],
      ['/v3/maintenance/status', 'raftTerm', {}],
      ['/keys', 'notAllowed'],
      ['/v3/kv/range', 'permission denied', { key }],
      ['/v3/lease/leases', 'permission denied', {}],
      ['/v3/watch', 'permission denied', { create_request: { key, start_revision: 1 } }],
    ];
    for (const [path, answer, body] of requests) {
      const reply = await fetch(origin + path, {
        headers: { Authorization: `Bearer ${monitor}`, 'Content-Type': 'application/json' },
        ...(body && { method: 'POST', body: JSON.stringify(body) }),
      });
      expect(await reply.text(), path)
        .to.include(answer)
        .and.not.include('hidden')
        .and.not.include(key);
    }
  });
});

describe('a revert on a full block store', () => {
  afterEach(stopEverything);

  it('does not bring back a private file without its permissions', async () => {
    const cluster = await Cluster.start(1, {
      durable: true,
      flags: ['--block-store-bytes-max', '2000'],
      inProcess: true,
    });
    const options = { cwd: temporaryFolder(), env: { SURFSTORE_CLUSTER: cluster.configFile } };
    await runScriptInProcess(
      'umask 022; for f in a b secret; do echo $f >$f; done; chmod 600 secret; surfstore sync . --tree; rm secret; surfstore sync . --tree',
      options,
    );
    for (let bytes = 1_024; bytes >= 1; bytes /= 2)
      await cluster.call(0, 'putblock', [Buffer.alloc(bytes)]).catch(() => undefined);
    const { status, stderr } = await runScriptInProcess('surfstore undelete secret', options);
    expect(stderr).to.include('its permissions could not be stored');
    expect([status, await cluster.version(0, 'secret')]).to.deep.equal([1, 2]);
  });
});
