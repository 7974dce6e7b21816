import { readFileSync } from 'node:fs';
import { expect } from 'chai';
import { parse } from 'yaml';
import { accessLevels, isAtLeast, type AccessLevel } from '../../../../src/config/tokensFile.js';
import { messageLevels } from '../../../../src/server/api/jsonLines/jsonMessages.js';
import { callXml } from '../../../support/http.js';
import { connectRaw, type exchangeRaw } from '../../../support/xmlrpcServer.js';
import { MeteredServer, stopServers } from '../../metrics/meteredServer.js';
import { ALL_TOKENS, basic, bearer, GuardedServer } from './guardedServer.js';

type Answer = Awaited<ReturnType<typeof exchangeRaw>>;

interface Caller {
  readonly name: string;
  /** Undefined: its token is wrong. */
  readonly level: AccessLevel | undefined;
  readonly headers: readonly string[];
}

interface Way {
  readonly name: string;
  /** The level that the way itself needs. */
  readonly needs?: AccessLevel;
  readonly ask: (headers: readonly string[]) => Promise<Answer>;
}

/** No method takes so many, so a call that is let in ends with -32602 and does nothing. */
const ARGUMENTS = Array.from({ length: 9 }, () => '<int>0</int>');
/** The fast path leaves a request with this header to node:http. */
const UNUSUAL = 'TE: trailers';
const CHUNKED = 'Transfer-Encoding: chunked';

function docs(name: string): string {
  return readFileSync(new URL(`../../../../docs/${name}`, import.meta.url), 'utf8');
}

/** The levels in a column of the table "Access" of the reference, by the names in its cells. */
function documented(column: 'methods' | 'requests' | 'messages'): Map<string, AccessLevel> {
  const rows = (docs('reference/security.md').split('\n## Access\n')[1] ?? '')
    .split('\n')
    .map((line) => line.split('|'));
  const at = { methods: 2, requests: 3, messages: 4 }[column];
  return new Map(
    accessLevels.flatMap((level) => {
      const cell = rows.find((cells) => cells[1]?.trim() === `\`${level}\``)?.[at] ?? '';
      return [...cell.matchAll(/`([^`]+)`/g)].map(([, name = '']) => [name, level] as const);
    }),
  );
}

function multicallOf(method: string): string {
  const member = (name: string, value: string): string =>
    `<member><name>${name}</name><value>${value}</value></member>`;
  const array = (values: readonly string[]): string =>
    `<array><data>${values.map((value) => `<value>${value}</value>`).join('')}</data></array>`;
  const call = `<struct>${member('methodName', method)}${member('params', array(ARGUMENTS))}</struct>`;
  return callXml('system.multicall', array([call]));
}

describe('every way into a server with tokens', () => {
  const methods = documented('methods');
  const requests = documented('requests');
  const messages = documented('messages');
  let server: GuardedServer;

  before(() => (server = new GuardedServer()).start());
  after(() => Promise.all([server.stop(), stopServers()]));

  function waysToCall(method: string): Way[] {
    const post = (path: string, body: string, ...more: string[]): Way['ask'] => {
      return (headers) => server.ask(`POST ${path}`, [...headers, ...more], body);
    };
    const full = method.includes('.') ? method : `surfstore.${method}`;
    const call = callXml(full, ...ARGUMENTS);
    const alias = { getfileinfomap: 'getFileInfo', tester_getversion: 'getVersion' }[method];
    return [
      { name: 'the fast path', ask: post('/RPC2', call) },
      { name: 'node:http, at /', ask: post('/', call, UNUSUAL) },
      { name: 'another spelling', ask: post('/RPC2', callXml(alias ?? method.toUpperCase(), ...ARGUMENTS)) },
      { name: 'chunks', needs: 'read', ask: post('/RPC2', call, CHUNKED) },
      { name: 'a multicall', needs: 'read', ask: post('/RPC2', multicallOf(full)) },
      { name: 'the header of peers', needs: 'peer', ask: post('/RPC2', call, 'Surfstore-Peer: 1') },
    ];
  }

  function waysToRequest(request: string): Way[] {
    const ask = (line: string, ...more: string[]): Way['ask'] => {
      return (headers) => server.ask(line, [...headers, ...more]);
    };
    const line = request.replace('*', 'x');
    const ways: Way[] = [
      { name: 'the fast path', ask: ask(line) },
      { name: 'node:http', ask: ask(line, UNUSUAL) },
      { name: 'the form for proxies', ask: ask(line.replace(' ', ' http://test')) },
      { name: 'the header of peers', needs: 'peer', ask: ask(line, 'Surfstore-Peer: 1') },
    ];
    if (line.startsWith('GET')) ways.push({ name: 'HEAD', ask: ask(line.replace('GET', 'HEAD')) });
    if (/ \/blocks\/(?!collection|history)/.test(line))
      ways.push({ name: 'from=', needs: 'peer', ask: ask(`${line}?local=1&%66rom=0`) });
    return ways;
  }

  function messageOf(type: string): string {
    return JSON.stringify({ type, payload: type === 'list' ? {} : { key: 'k', value: 'v' } });
  }

  function waysToSend(type: string): Way[] {
    return [[], [CHUNKED]].map((more) => ({
      name: more.length === 0 ? 'the fast path' : 'chunks',
      ask: (headers) => server.ask('POST /messages', [...headers, ...more], messageOf(type)),
    }));
  }

  /** The attempts of a caller that were let in against the table, or refused against it or in the wrong way. */
  async function surprisesOf({ name: caller, level, headers }: Caller): Promise<string[]> {
    const surprises: string[] = [];
    const attempt = async (name: string, needs: AccessLevel, way: Way): Promise<void> => {
      const { status, headers: answered, text } = await way.ask(headers);
      const mayGoOn = level !== undefined && isAtLeast(level, needs) && isAtLeast(level, way.needs ?? 'open');
      const isRefused =
        way.name === 'HEAD' ? status === 401 || status === 403 : text.includes('notAllowed: ');
      const asksForToken = status === 401 && answered.includes('www-authenticate: basic realm="surfstore"');
      const isInsideMulticall = way.name === 'a multicall' && level !== undefined && level !== 'open';
      const lacksToken = !mayGoOn && (headers.length === 0 || level === undefined) && !isInsideMulticall;
      if (isRefused === mayGoOn || asksForToken !== lacksToken)
        surprises.push(`${caller}: ${name} by ${way.name}: ${status} ${text.slice(0, 300)}`);
    };
    const columns = [
      [methods, waysToCall],
      [requests, waysToRequest],
      [messages, waysToSend],
    ] as const;
    for (const [column, waysOf] of columns)
      for (const [name, needs] of column)
        await Promise.all(waysOf(name).map((way) => attempt(name, needs, way)));
    return surprises;
  }

  describe('is listed in the table of the reference', () => {
    it('each method', async () => {
      const { text } = await server.ask('POST /RPC2', [bearer('read')], callXml('system.listMethods'));
      const names = [...text.matchAll(/<string>(?:surfstore\.)?([^<]+)</g)].map(([, name]) => name);
      expect([...methods.keys()]).to.have.members(names);
    });

    it('each request that a route lists, and each page', async () => {
      const { routes = [], pages = new Map() } = (await MeteredServer.start()).surfaces;
      for (const { needs } of routes) expect(Object.keys(needs), 'the requests of a route').not.to.be.empty;
      const listed = routes.flatMap(({ needs }) => Object.keys(needs));
      expect([...requests.keys()]).to.have.members([
        ...listed,
        ...[...pages.keys()].map((path) => `GET ${path}`),
        ...['/livez', '/readyz', '/leader'].map((path) => `OPTIONS ${path}`),
      ]);
    });

    it('each request of openapi.yaml', () => {
      const { paths } = parse(docs('openapi.yaml')) as { paths: Record<string, object> };
      const described = Object.entries(paths).flatMap(([path, item]) =>
        Object.keys(item)
          .filter((method) => method !== 'parameters')
          .map((method) => `${method.toUpperCase()} ${path.replace(/\{.*/, '*')}`),
      );
      expect([...requests.keys()]).to.include.members(described);
    });

    it('each type of message', () => {
      expect([...messages.keys()]).to.have.members(Object.keys(messageLevels));
    });
  });

  describe('is open from the level of the table, and closed below it', () => {
    const callers: Caller[] = [
      { name: 'no token', level: 'open', headers: [] },
      { name: 'a wrong token', level: undefined, headers: [bearer('nobody')] },
      { name: 'monitor as Bearer', level: 'monitor', headers: [bearer('monitor')] },
      { name: 'read as Basic', level: 'read', headers: [basic('read')] },
      { name: 'backup as Bearer', level: 'backup', headers: [bearer('backup')] },
      { name: 'write as Bearer', level: 'write', headers: [bearer('write')] },
      { name: 'operate as Basic', level: 'operate', headers: [basic('operate')] },
      { name: 'peer as Bearer', level: 'peer', headers: [bearer('peer')] },
    ];
    for (const caller of callers)
      it(caller.name, async () => expect(await surprisesOf(caller)).to.deep.equal([]));

    for (const level of ['read', 'write', 'peer'] as const)
      it(`no token, with the line "${level} *"`, async () => {
        await server.change([...ALL_TOKENS, `${level} *`]);
        expect(await surprisesOf({ name: '*', level, headers: [] })).to.deep.equal([]);
        for (const type of messages.keys()) {
          const lines = connectRaw(server.port, `${messageOf(type)}\n`);
          lines.socket.end();
          await lines.closed;
          const { code } = JSON.parse(lines.received()) as { code: string };
          expect(lines.received().includes('notAllowed: '), `${type} as a line: ${code}`).to.equal(
            level === 'read',
          );
        }
      });
  });
});
