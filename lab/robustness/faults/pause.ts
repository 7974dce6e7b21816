import { endure, victimOf, type Fault } from './fault.js';

/** SIGSTOP, as during a migration of a virtual machine. A paused leader does not learn that it has been replaced. */
export const pause: Fault = {
  isTransient: true,
  inject: (context) =>
    context.bed.exclusively(async () => {
      const id = await victimOf(context);
      const server = context.bed.cluster.process(id);
      context.say(`server ${id}`);
      server.signal('SIGSTOP');
      await endure(context, 1);
      server.signal('SIGCONT');
    }),
};
