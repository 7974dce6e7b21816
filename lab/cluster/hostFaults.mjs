// Preloaded into servers by `hostFaults.ts`. The faults are read from a file at each call, so that they can change.
import dns from 'node:dns';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Socket } from 'node:net';
import process from 'node:process';
import { setInterval } from 'node:timers';
import { setTimeout as sleep } from 'node:timers/promises';

const faults = () => JSON.parse(fs.readFileSync(process.env.HOST_FAULTS, 'utf8'));
const { readdir } = fs.promises;
const { lookup } = dns;

fs.promises.readdir = async (path, ...rest) => {
  if (String(path).endsWith('/blocks')) await sleep(faults().blockListingMs ?? 0);
  return readdir(path, ...rest);
};
dns.lookup = (name, ...rest) => lookup(faults().hosts?.[name] ?? name, ...rest);
syncBuiltinESMExports();

const ownId = process.argv[2] === 'server' ? process.argv[4] : 0;
for (const name of ['_write', '_writev']) {
  const write = Socket.prototype[name];
  // As with TCP, what is sent during a partition arrives after it, unless the sender has given up.
  Socket.prototype[name] = function send(...args) {
    const later = (ms, action) =>
      void sleep(ms, undefined, { ref: false }).then(() => action.apply(this, args));
    const { unreachablePorts, slowPorts } = faults();
    if (this.connecting) this.once('connect', () => send.apply(this, args));
    else if (this.destroyed) write.apply(this, args);
    else if (unreachablePorts?.[ownId]?.includes(this.remotePort)) later(200, send);
    else if (slowPorts?.ports.includes(this.remotePort))
      later(slowPorts.delayMs + this.writableLength / slowPorts.bytesPerMs, write);
    else write.apply(this, args);
  };
}

// The clock is read too often to read the file each time.
const ownOffsetMs = () => faults().clockOffsetsMs?.[ownId] ?? 0;
let offsetMs = ownOffsetMs();
setInterval(() => (offsetMs = ownOffsetMs()), 100).unref();
const { now } = Date;
Date.now = () => now() + offsetMs;
globalThis.Date = new Proxy(Date, {
  construct: (target, args, Class) => Reflect.construct(target, args.length > 0 ? args : [Date.now()], Class),
});
