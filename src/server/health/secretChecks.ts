// Keeps a server from starting in a way that gives its secrets away. A running server only reports it.
import { exposureOfFiles } from '../../config/secretFiles.js';
import { tlsPathsIn } from '../../config/tlsFiles.js';
import { isLoopbackOnly } from '../../process/listenAddresses.js';
import type { ServerSetup } from '../setup.js';

/** Why the server must not start, and the remedy; undefined if its tokens and its key are safe. */
export function whySecretsLeak({
  server,
  options,
  tokens,
}: Pick<ServerSetup, 'server' | 'options' | 'tokens'>): string | undefined {
  const { tls, allowPlain, bind } = options;
  const tokensFile = tokens?.current.hasSecrets === true ? options.tokens : undefined;
  if (tokensFile !== undefined && tls === undefined && !allowPlain && !isLoopbackOnly(server.host, bind))
    return (
      'other machines can reach this server, so its tokens would cross the network in plain text: add --tls DIR, whose files ' +
      'the command certs makes; to stay without TLS on a network that you trust, add --allow-plain'
    );
  return exposureOfFiles([tokensFile, tls && tlsPathsIn(tls).key].filter((path) => path !== undefined));
}
