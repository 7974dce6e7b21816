/** Invalid input of a client; nothing was done. The message states the problem and the allowed values. */
export class InputError extends Error {
  override readonly name: string = 'InputError';
}

/** Input larger than this server accepts; nothing was done. */
export class TooLargeError extends InputError {
  override readonly name = 'TooLargeError';
}
