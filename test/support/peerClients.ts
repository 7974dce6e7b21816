import { CutLinks } from '../../src/driver/cutLinks.js';
import { PeerClient, type PeerAddress, type PeerClients } from '../../src/server/peers/peerClient.js';

const open: PeerClient[] = [];

/** A client for this peer, until {@link closePeerClients}. */
export function peerClient(address: PeerAddress, cutLinks = new CutLinks(), forwardedMax = 100): PeerClient {
  const client = new PeerClient(address, { cutLinks, forwardedMax });
  open.push(client);
  return client;
}

/** The clients of a server whose only peer, server 1, listens on this loopback port. */
export function peerAt(port: number, cutLinks?: CutLinks): PeerClients {
  return new Map([[1, peerClient({ id: 1, host: '127.0.0.1', port }, cutLinks)]]);
}

export function closePeerClients(): void {
  for (const client of open.splice(0)) client.close();
}
