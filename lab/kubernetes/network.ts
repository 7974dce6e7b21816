import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { chmodSync } from 'node:fs';
import { temporaryFile } from '../cluster/cluster.js';

const GATEWAY = '10.77.0.1';
const DOMAIN = 'cluster.local';
const HEADER_BYTES = 12;
const TYPE_A = 1;
const NXDOMAIN = 3;

/** A bridge with one network namespace for each IP address, and a DNS server. Only for a process in private namespaces. */
export class PodNetwork {
  /** The addresses of a name, which is given without the cluster's domain. */
  resolve: (name: string) => readonly string[] = () => [];
  /** Infinity silences the DNS server. */
  delayMs = 0;
  readonly resolverFile = temporaryFile(
    'resolv.conf',
    `nameserver ${GATEWAY}\nsearch ${DOMAIN}\noptions ndots:5\n`,
  );
  private hosts = 1;

  constructor() {
    chmodSync(this.resolverFile, 0o644);
    execFileSync('mount', ['--bind', this.resolverFile, '/etc/resolv.conf']);
    execFileSync('mount', ['--mkdir', '-t', 'tmpfs', 'tmpfs', '/run/netns']);
    ip(
      'link set lo up',
      'link add name pods address 02:00:00:00:00:01 type bridge',
      `address add ${GATEWAY}/24 dev pods`,
      'link set pods up',
    );
    const socket = createSocket('udp4', (query, { port, address }) => {
      if (this.delayMs < Infinity)
        setTimeout(() => socket.send(this.answerTo(query), port, address), this.delayMs);
    });
    socket.bind(53, GATEWAY).unref();
  }

  /** Creates a network namespace that is named after its address. */
  newAddress(): string {
    this.hosts += 1;
    const address = GATEWAY.replace(/\d+$/, String(this.hosts));
    const link = `pod${this.hosts}`;
    ip(
      `netns add ${address}`,
      `link add name ${link} type veth peer name eth0 netns ${address}`,
      `link set ${link} master pods up`,
    );
    for (const command of [`address add ${address}/24 dev eth0`, 'link set eth0 up', 'link set lo up'])
      ip(`-n ${address} ${command}`);
    return address;
  }

  /** RFC 1035, section 4.1. */
  private answerTo(query: Buffer): Buffer {
    const labels: string[] = [];
    let at = HEADER_BYTES;
    for (; query.readUInt8(at) > 0; at += 1 + query.readUInt8(at))
      labels.push(query.toString('ascii', at + 1, at + 1 + query.readUInt8(at)));
    const name = labels.join('.');
    const addresses = name.endsWith(`.${DOMAIN}`) ? this.resolve(name.slice(0, -DOMAIN.length - 1)) : [];
    const records = (query.readUInt16BE(at + 1) === TYPE_A ? addresses : []).map((address) =>
      Buffer.of(0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 0, 0, 4, ...address.split('.').map(Number)),
    );
    const header = Buffer.of(
      0x85,
      0x80 | (addresses.length === 0 ? NXDOMAIN : 0),
      0,
      1,
      0,
      records.length,
      0,
      0,
      0,
      0,
    );
    return Buffer.concat([query.subarray(0, 2), header, query.subarray(HEADER_BYTES, at + 5), ...records]);
  }
}

function ip(...commands: readonly string[]): void {
  for (const command of commands) execFileSync('ip', command.split(' '));
}
