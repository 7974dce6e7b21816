/** Warnings contain names, so there could be new ones without end. */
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
