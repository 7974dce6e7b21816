// Warns of options and arguments that the library ignores. They are not errors, because older programs may pass them.

/** A program that passes data as options could otherwise cause new warnings without end. */
const WARNINGS_MAX = 100;
const warned = new Set<string>();
let emit = (message: string): void => process.emitWarning(message, 'SurfStoreWarning');

/** Emits a process warning, unless the same one has been emitted before. */
export function warnOnce(message: string): void {
  if (warned.has(message) || warned.size >= WARNINGS_MAX) return;
  warned.add(message);
  emit(message);
}

/** For the command line, which prints warnings in its own format, once for each command. */
export function redirectWarnings(print: (message: string) => void): void {
  emit = print;
  warned.clear();
}

/** The members of `OperationOptions`. */
export const LIMITS: readonly string[] = ['deadlineMs', 'signal'];

/** The number of a method's parameters, and the known options if the last parameter holds options. */
type Signature = readonly [parameters: number, options?: readonly string[]];

/** Makes every public method of a class warn of what it ignores. */
export function warnInMethods<Client extends object>(
  name: string,
  prototype: Client,
  signatures: Readonly<Record<keyof Client, Signature>>,
): void {
  const methods = prototype as Record<string, (...args: unknown[]) => unknown>;
  for (const [method, signature] of Object.entries<Signature>(signatures)) {
    const where = `${name}.${method}`;
    const run = methods[method];
    methods[method] = function (...args) {
      warnOfArguments(where, args, signature);
      return run?.apply(this, args);
    };
    // Wrappers for logging or tracing rely on these.
    Object.defineProperties(methods[method], { name: { value: method }, length: { value: run?.length } });
  }
}

export function warnOfArguments(
  where: string,
  args: ArrayLike<unknown>,
  [parameters, options]: Signature,
): void {
  for (let at = parameters; at < args.length; at += 1)
    if (args[at] !== undefined) warnOnce(`${where} ignores argument ${at + 1}`);
  if (options !== undefined) warnOfOptions(where, args[parameters - 1], options);
}

/** The values are never shown, because they may be secret. */
export function warnOfOptions(where: string, given: unknown, known: readonly string[]): void {
  if (given === undefined || given === null) return;
  if (typeof given !== 'object' || Symbol.iterator in given || given instanceof AbortSignal)
    warnOnce(`${where} ignores options that are not an object such as { ${known.join(', ')} }`);
  else
    for (const name of Object.keys(given))
      if (!known.includes(name))
        warnOnce(`${where} ignores the option ${JSON.stringify(name)}; its options are ${known.join(', ')}`);
}
