// Independent implementations of HTTP/2 against ours: nghttp, h2load, and nginx's grpc_pass.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '../cluster/cluster.js';
import { freePorts } from '../cluster/ports.js';
import { Program } from '../cluster/program.js';
import { run, Store, whileRunning } from './store.js';

const CALLS = 5_000;
/** A Range of the key `k`. */
const REQUEST = Buffer.from('\0\0\0\0\x03\x0a\x01k');

export async function checkHttp2Tools(): Promise<void> {
  for (const isSecure of [false, true]) {
    const store = await Store.start(isSecure ? { tokens: [] } : {});
    const folder = temporaryFolder();
    const id = await store.follower();
    const value = 'v'.repeat(100_000);
    writeFileSync(join(folder, 'request'), REQUEST);
    const call = [
      '-d',
      join(folder, 'request'),
      '-H',
      'content-type: application/grpc',
      '-H',
      `token: ${store.token ?? 'none'}`,
      `${store.url(id)}/etcdserverpb.KV/Range`,
    ];
    await store.put('k', 'short');
    const load = await run('h2load', `-n${CALLS}`, '-c4', '-m100', '--npn-list=h2', ...call);
    assert.ok(load.includes(`${CALLS} succeeded`) && !load.includes('(0) data'), load);
    await store.put('k', value);
    const tight = ['--window-bits=10', '--padding=100', '--header-table-size=0', '--trailer=a: b'];
    assert.ok((await run('nghttp', ...tight, ...call)).includes(value));

    const [port = 0] = await freePorts(1);
    const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
      (name) => `${name}_temp_path ${name};`,
    );
    writeFileSync(
      join(folder, 'nginx.conf'),
      `daemon off; master_process off; pid pid; error_log stderr notice; events {}
      http { access_log off; ${paths.join(' ')}
        upstream store { server 127.0.0.1:${store.cluster.port(id)}; keepalive 2; }
        server { listen 127.0.0.1:${port} http2; location / { grpc_pass grpc${isSecure ? 's' : ''}://store; } } }`,
    );
    const nginx = new Program(['/usr/sbin/nginx', '-p', folder, '-c', 'nginx.conf']);
    await whileRunning(nginx, 'nginx has started', () => nginx.stderr.includes('event method'));
    const etcdctl = [
      'etcdctl',
      `--endpoints=127.0.0.1:${port}`,
      ...(isSecure ? ['--user', `user:${store.token ?? ''}`] : []),
    ];
    await run(...etcdctl, 'put', 'proxied', value);
    assert.equal(await run(...etcdctl, 'get', 'proxied', '--print-value-only'), value);
    const watch = new Program([...etcdctl, 'watch', 'k', `--rev=${await store.put('k', 'watched')}`]);
    await whileRunning(watch, 'the event', () => watch.stdout.includes('watched'));
    assert.doesNotMatch(nginx.stderr, /\[error]/);
    console.log(`${isSecure ? 'TLS' : 'plain'}: h2load, nghttp, and etcdctl through nginx`);
  }
}
