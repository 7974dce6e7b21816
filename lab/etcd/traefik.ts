// Traefik reads its routes from the store, with TLS and a token that may only read its prefix.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { atEnd } from '../cluster/cluster.js';
import { freePorts } from '../cluster/ports.js';
import { Program } from '../cluster/program.js';
import { newToken } from '../cluster/secrets.js';
import { timed } from '../cluster/waiting.js';
import { run, Store, whileRunning } from './store.js';

const ROUTE_MS_MAX = 2_000;

export async function checkTraefik(): Promise<void> {
  console.log(`Traefik ${/Version:\s+(\S+)/.exec(await run('traefik', 'version'))?.[1] ?? ''}`);
  const token = newToken();
  const store = await Store.start({ tokens: [`read:keys=traefik ${token}`] });
  const [port = 0, backendPort = 0] = await freePorts(2);
  const backend = createServer(({ url = '' }, response) => response.end(`backend ${url}`));
  atEnd(() => backend.close());
  await once(backend.listen(backendPort, '127.0.0.1'), 'listening');
  await store.put('traefik/http/services/app/loadbalancer/servers/0/url', `http://127.0.0.1:${backendPort}`);
  const traefik = new Program([
    ...['traefik', '--global.checknewversion=false', '--global.sendanonymoususage=false'],
    `--entrypoints.web.address=127.0.0.1:${port}`,
    `--providers.etcd.endpoints=${store.cluster.addresses.join()}`,
    `--providers.etcd.tls.ca=${store.secrets.ca}`,
    ...['--providers.etcd.username=traefik', `--providers.etcd.password=${token}`],
    // By default Traefik itself waits 2 s between two reloads.
    '--providers.providersthrottleduration=100ms',
  ]);
  const answers = (name: string, text: string): Promise<void> =>
    whileRunning(traefik, `/${name} answers ${text}`, () =>
      fetch(`http://127.0.0.1:${port}/${name}`).then(
        async (answer) => (await answer.text()).includes(text),
        () => false,
      ),
    );
  const addRoute = async (name: string): Promise<number> => {
    await store.put(`traefik/http/routers/${name}/service`, 'app');
    const { tookMs } = await timed(async () => {
      await store.put(`traefik/http/routers/${name}/rule`, `Path(\`/${name}\`)`);
      await answers(name, `backend /${name}`);
    });
    return Math.round(tookMs);
  };

  await addRoute('first');
  await answers('second', '404');
  const tookMs = await addRoute('second');
  assert.ok(tookMs <= ROUTE_MS_MAX, `a new route took ${tookMs} ms`);
  await store.etcdctl('del', '--prefix', 'traefik/http/routers/second/');
  await answers('second', '404');
  await store.cluster.kill(await store.leader());
  console.log(
    `a new route is served after ${tookMs} ms, and after ${await addRoute('third')} ms once the leader is killed`,
  );
}
