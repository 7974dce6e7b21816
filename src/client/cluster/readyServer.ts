import { HttpError, type HttpClient } from '../../wire/http/client.js';
import { questionTo, requestWithIdleTimeout } from '../../wire/http/idleTimeoutRequest.js';
import type { Endpoint } from '../../wire/net/connections.js';

const SILENCE_MS = 500;

/**
 * Chooses a server for requests that any server accepts, because one that is cut off from its peers answers them late
 * or not at all. The preferred server is kept if it is ready, or if no other one is.
 */
export async function readyServer<Server extends Endpoint>(
  client: HttpClient,
  servers: readonly Server[],
  preferred: Server,
): Promise<Server> {
  const ifReady = async (server: Server): Promise<Server> => {
    const answer = await requestWithIdleTimeout(client, questionTo(server, '/readyz'), {
      silenceMs: SILENCE_MS,
    });
    // Other statuses come from proxies and other implementations, and say nothing against the server.
    if (answer instanceof HttpError || answer.status === 503) throw new Error('the server is not ready');
    return server;
  };
  if (servers.length < 2) return preferred;
  return ifReady(preferred)
    .catch(() => Promise.any(servers.filter((server) => server !== preferred).map(ifReady)))
    .catch(() => preferred);
}
