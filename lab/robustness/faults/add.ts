import { needsDisks, type Fault } from './fault.js';

/** Adds a server at a new address, under the lowest free id. A single server gets two peers at once. */
export const add: Fault = {
  prepare: needsDisks,
  whyNot: ({ bed }) => (bed.members.length === bed.ids.length ? 'all ids are in use' : undefined),
  async inject({ bed, operator, say }) {
    const ids = bed.ids.filter((id) => !bed.members.includes(id)).slice(0, bed.members.length === 1 ? 2 : 1);
    say(`servers ${ids.join(', ')}`);
    for (const id of ids) {
      await bed.assignPort(id);
      bed.wipe(id);
      bed.joining.add(id);
    }
    if (bed.access.isSecure) await bed.exclusively(() => bed.access.secrets.certs('--renew'));
    await bed.start(...ids);
    bed.members = [...bed.members, ...ids];
    await operator.run('member add', ...ids);
  },
};
