import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { LONG_TIMEOUT_MS } from '../../cluster/cluster.js';
import { until } from '../../cluster/waiting.js';
import { linesOf, newTokens } from '../access.js';
import type { Fault, FaultContext } from './fault.js';

const RELOADS = ['files of --tls have changed', 'file of tokens has changed'];

/** Replaces the certificate authority, the key, the certificate and all tokens, without a restart. */
export const rotation: Fault = {
  planNeeds: { secure: true },
  whyNot: ({ bed }) => (bed.access.isSecure ? undefined : 'it needs --secure, or enable-tls before it'),
  async inject(context) {
    const { bed, operator, loads } = context;
    const { access } = bed;
    const old = access.tokens;
    const next = newTokens();
    const oldCa = readFileSync(access.ca, 'utf8');
    await publish(context, '--new-ca', [...linesOf(old), ...linesOf(next)]);
    access.giveClients(next);
    await loads.drain();
    await publish(context, '--renew', [...linesOf(next), ...linesOf(old)]);
    await publish(context, '--drop-old-ca', linesOf(next));
    access.giveClients(next);
    await operator.disturbance;
    // The other servers must trust the new authority to connect to this one again.
    if (!bed.plan.inMemory || bed.minority > 0) await bed.restart(await operator.leader());
    for (const secret of [{ ca: oldCa }, { token: old.write }, { token: old.peer }, { ca: '' }])
      for (const id of bed.members)
        await assert.rejects(
          operator.withClient((client) => client.status(id), secret),
          { code: 'denied' },
          `server ${id} is still reached with an old ${Object.keys(secret).join()}`,
        );
  },
};

/** One step of `surfstore certs`. One server reads its new files before the others get them. */
function publish(
  { bed, prng, say }: FaultContext,
  step: string,
  tokenFile: readonly string[],
): Promise<void> {
  const { access, cluster } = bed;
  const reload = async (id: number): Promise<void> => {
    const server = cluster.process(id);
    const from = server.stderr.length;
    access.provision(id);
    const hasRead = (): boolean => RELOADS.every((line) => server.stderr.includes(line, from));
    await until(`server ${id} has read its new files`, hasRead, LONG_TIMEOUT_MS);
  };
  return bed.exclusively(async () => {
    say(`certs ${step}`);
    if (step === '--renew') rmSync(join(access.secrets.tls, 'tls.key'));
    await access.secrets.certs(step);
    access.tokenFile = tokenFile;
    const first = prng.pick(bed.members);
    await reload(first);
    await Promise.all(bed.others(first).map(reload));
  });
}
