/** Invalid input of a client; nothing was done. The message states the problem and the allowed values. */
export class InputError extends Error {
  override readonly name: string = 'InputError';
}
