import { expect } from 'chai';
import { defaultOptions, type ServerOptions } from '../../src/config/options.js';
import { hasOpenHooks, isOpenToWrites } from '../../src/server/health/alertConditions.js';
import type { ServerSetup } from '../../src/server/setup.js';

function setupOf(host: string, options: Partial<ServerOptions> = {}, everybody?: string): ServerSetup {
  const tokens = everybody === undefined ? {} : { tokens: { current: { everybody: { level: everybody } } } };
  return { server: { host }, options: { ...defaultOptions, ...options }, ...tokens } as ServerSetup;
}

describe('writes to a server', () => {
  it('are open when another machine needs no token for them, with or without the hooks', () => {
    const levels = [undefined, 'peer', 'write', 'read', 'open'];
    const open = levels.filter((level) => isOpenToWrites(setupOf('store0', { chaosHooks: false }, level)));
    expect(open).to.deep.equal([undefined, 'peer', 'write']);
    expect(isOpenToWrites(setupOf('localhost'))).to.equal(false);
  });
});

describe('the hooks of a server', () => {
  const areOpen = (...setup: Parameters<typeof setupOf>): boolean => hasOpenHooks(setupOf(...setup));

  it('are open to other machines unless it listens on loopback alone', () => {
    for (const host of ['localhost', '127.0.0.2', '::1']) expect(areOpen(host), host).to.equal(false);
    for (const host of ['store0', '192.0.2.1', '127.example']) expect(areOpen(host), host).to.equal(true);
    expect(areOpen('store0', { bind: '[::1]' })).to.equal(false);
    expect(areOpen('localhost', { bind: '0.0.0.0' })).to.equal(true);
  });

  it('are closed by --no-chaos-hooks, and by tokens unless everybody may operate', () => {
    expect(areOpen('store0', { chaosHooks: false })).to.equal(false);
    expect(areOpen('store0', {}, 'write')).to.equal(false);
    expect(areOpen('store0', {}, 'operate')).to.equal(true);
  });
});
