import { isIP } from 'node:net';

/** The addresses that a server with this host and this `--bind` listens on. */
export function listenAddresses(host: string, bind?: string): { address: string; optional: boolean }[] {
  return bind === undefined ? addressesFor(host.toLowerCase()) : addressesOf(bind.toLowerCase());
}

/**
 * A loopback name is served on both loopback addresses, because clients resolve it to either. Any other host is served
 * on all interfaces, because behind NAT its address is not one of this machine's.
 */
function addressesFor(host: string): { address: string; optional: boolean }[] {
  if (host === 'localhost' || host === '127.0.0.1' || host === '::1') {
    return [
      { address: '127.0.0.1', optional: host === '::1' },
      { address: '::1', optional: host !== '::1' },
    ];
  }
  if (isIP(host) === 4 && host.startsWith('127.')) return [{ address: host, optional: false }];
  return [
    { address: '0.0.0.0', optional: false },
    { address: '::', optional: true },
  ];
}

/** `[::1]` is `::1`; `localhost` means both loopback addresses, and `::` every interface, as for most programs. */
function addressesOf(bind: string): { address: string; optional: boolean }[] {
  const address = /^\[(.*)\]$/.exec(bind)?.[1] ?? bind;
  if (address === '::' || address === 'localhost') return addressesFor(address);
  return [{ address, optional: false }];
}

/** Whether a server with this host and this `--bind` can be reached from its own machine only. */
export function isLoopbackOnly(host: string, bind?: string): boolean {
  return listenAddresses(host, bind).every(
    ({ address }) => address === '::1' || /^127(?:\.\d+){3}$/.test(address),
  );
}
