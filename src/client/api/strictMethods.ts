import { requireOptions } from './strictOptions.js';
import { requireArgumentCount } from '../cluster/optionNames.js';

/** The number of a method's parameters and, if the last one holds options, those beside `deadlineMs` and `signal`. */
type Signature = readonly [parameters: number, options?: readonly string[]];

/** These methods return an iterator, and so cannot reject. */
const ITERATING = ['keys', 'watch'];

/** Makes the methods of a class refuse, with a TypeError, every argument and option that they would ignore. */
export function makeMethodsStrict<Client extends object>(
  prototype: Client,
  signatures: Readonly<Record<Exclude<keyof Client, 'close'>, Signature>>,
): void {
  const methods = prototype as Record<string, (...args: unknown[]) => unknown>;
  for (const [method, [parameters, options]] of Object.entries<Signature>(signatures)) {
    const run = methods[method];
    methods[method] = function (...args) {
      try {
        requireArgumentCount(method, args, parameters);
        if (options !== undefined) requireOptions(args[parameters - 1] ?? {}, options);
      } catch (error) {
        if (ITERATING.includes(method) || !(error instanceof TypeError)) throw error;
        return Promise.reject(error);
      }
      return run?.apply(this, args);
    };
    // Wrappers for logging or tracing rely on these.
    Object.defineProperties(methods[method], { name: { value: method }, length: { value: run?.length } });
  }
}
