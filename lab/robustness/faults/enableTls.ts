import { linesOf, newTokens } from '../access.js';
import { needsDisks, type Fault } from './fault.js';

/** A plain cluster switches to TLS and tokens in two rolling restarts, between which the clients switch. */
export const enableTls: Fault = {
  planNeeds: { secure: false },
  prepare: needsDisks,
  whyNot: ({ bed }) => (bed.access.isSecure ? 'the cluster has TLS already' : undefined),
  async inject({ bed: { access, members }, operator, loads, say }) {
    const tokens = newTokens();
    await access.secrets.certs();
    say('restarts with --tls, --allow-plain and --tokens');
    access.tokenFile = [...linesOf(tokens), 'peer *'];
    access.isTlsOnly = false;
    await operator.roll();
    access.giveClients(tokens);
    await loads.drain();
    await operator.disturbance;
    say('restarts without --allow-plain');
    access.tokenFile = linesOf(tokens);
    // The cluster is not healthy while its servers have different tokens, so all of them get the file first.
    for (const id of members) access.provision(id);
    access.isTlsOnly = true;
    await operator.roll();
  },
};
