// Preloaded into servers by `hostFaults.ts`. The faults are read from a file at each call, so that they can change.
import dns from 'node:dns';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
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
