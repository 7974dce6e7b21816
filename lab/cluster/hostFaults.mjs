// Preloaded into servers by `hostFaults.ts`. The faults are read from a file at each call, so that they can change.
import dns from 'node:dns';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Socket } from 'node:net';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';

const faults = () => JSON.parse(fs.readFileSync(process.env.HOST_FAULTS, 'utf8'));
const { readdir, rename } = fs.promises;
const { lookup } = dns;

fs.promises.readdir = async (path, ...rest) => {
  if (String(path).endsWith('/blocks')) await sleep(faults().blockListingMs ?? 0);
  return readdir(path, ...rest);
};
fs.promises.rename = async (from, to) => {
  if (String(to).includes('/blocks/')) await sleep(faults().blockWriteMs ?? 0);
  return rename(from, to);
};
dns.lookup = (name, ...rest) => lookup(faults().hosts?.[name] ?? name, ...rest);
syncBuiltinESMExports();

const ownId = process.argv[process.argv.indexOf('server') + 2];
for (const name of ['_write', '_writev']) {
  const write = Socket.prototype[name];
  // As with TCP, what is sent during a partition arrives after it, unless the sender has given up.
  Socket.prototype[name] = function send(...args) {
    if (this.connecting) this.once('connect', () => send.apply(this, args));
    else if (this.destroyed || !faults().unreachablePorts?.[ownId]?.includes(this.remotePort))
      write.apply(this, args);
    else void sleep(200, undefined, { ref: false }).then(() => send.apply(this, args));
  };
}
