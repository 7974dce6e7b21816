import { linesOf, newTokens } from '../access.js';
import { needsDisks, type Fault } from './fault.js';

/** A plain cluster switches to TLS and tokens in two rolling restarts, between which the clients switch. */
export const enableTls: Fault = {
  planNeeds: { secure: false },
  prepare: needsDisks,
  whyNot: ({ bed }) => (bed.access.isSecure ? 'the cluster has TLS already' : undefined),
  async inject({ bed: { access }, operator, loads, say }) {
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
    access.isTlsOnly = true;
    await operator.roll();
  },
};
