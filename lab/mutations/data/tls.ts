import type { Mutation } from '../mutation.js';

const tls = 'src/server/listener/tls.ts';
const tlsSwitch = 'src/server/listener/tlsSwitch.ts';
const tlsClient = 'src/wire/net/tlsClient.ts';
const client = 'src/wire/http/client.ts';
const folder = 'src/certs/certificateFolder.ts';

/** Title, file, the text there, and its replacement. */
const bugs: readonly (readonly [string, string, string, string])[] = [
  [
    'the old authority is kept for peers',
    tls,
    'ca: () => tls.current.ca',
    'ca: ((ca) => () => ca)(tls.current.ca)',
  ],
  [
    'the old certificate is kept',
    tls,
    'context: () => tls.current.context',
    'context: ((one) => () => one)(tls.current.context)',
  ],
  ['a peer falls back to plain text despite --tls-only', tls, 'options.tlsOnly ? undefined : ', ''],
  ['plain connections are served despite --tls-only', tlsSwitch, 'if (this.offer.isRequired)', 'if (false)'],
  ['all waiting handshakes begin at once', tlsSwitch, 'if ((left -= 1) === 0) break;', ''],
  ['a TLS connection escapes the limit of connections', tlsSwitch, 'this.limit.secured(plain, socket);', ''],
  ['every certificate is trusted', tlsClient, 'rejectUnauthorized: true', 'rejectUnauthorized: false'],
  [
    'the name in a certificate is not checked',
    tlsClient,
    'rejectUnauthorized: true',
    'rejectUnauthorized: true, checkServerIdentity: () => undefined',
  ],
  ['a client keeps the first authority that it has trusted', tlsClient, 'latest.ca !== ca', 'false'],
  [
    'a certificate that is not trusted is a reason for plain text',
    client,
    "refusal?.code === 'ENOTLS'",
    'refusal !== undefined',
  ],
  [
    'a request counts as sent before the handshake is done',
    client,
    "'encrypted' in socket ? 'secureConnect' : 'connect'",
    "'connect'",
  ],
  [
    'a flawed certificate replaces a sound one',
    'src/config/tlsFiles.ts',
    'present === undefined || (present.isNameOnly && !flaw.isNameOnly)',
    'false',
  ],
  [
    'one server that denies ends a call',
    'src/client/cluster/denials.ts',
    ' || 2 * this.errors.length <= this.servers',
    '',
  ],
  [
    'a denied token makes a client give up its sessions',
    'src/client/cluster/denials.ts',
    "remedy: 'retry'",
    "remedy: 'none'",
  ],
  ['certs overwrites what exists', folder, 'if (taken !== undefined)', 'if (false)'],
  ['the authority in use can be dropped', folder, '(one) => isVouchedFor(one, newest)', '() => true'],
  [
    'a new authority replaces the old one at once',
    folder,
    '[...trusted, await this.makeAuthority()]',
    '[await this.makeAuthority()]',
  ],
  [
    'a call that is given up takes its handshake with it',
    'src/wire/http/client.ts',
    'connection.isHandshaking && this.keepAlive',
    'connection.isHandshaking && this.keepAlive && reusable',
  ],
];

/** Bugs in TLS on clients and servers, and in the issuing of certificates. */
export const tlsMutations: readonly Mutation[] = bugs.map(([title, file, find, replace], at) => ({
  id: `tl${String(at + 1).padStart(2, '0')}`,
  title,
  source: 'ours',
  edits: [{ file, find, replace }],
}));
