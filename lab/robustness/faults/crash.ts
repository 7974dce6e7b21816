import { endure, victimOf, type Fault } from './fault.js';

/** The `crash` and `restore` hooks of the assignment. */
export const crash: Fault = {
  isTransient: true,
  inject: (context) =>
    context.bed.exclusively(async () => {
      const id = await victimOf(context);
      context.say(`server ${id}`);
      await context.operator.withClient((client) => client.crash(id));
      await endure(context, 1);
      await context.operator.withClient((client) => client.restore(id));
    }),
};
