// What the readers of settings have in common. Settings hold secrets, so no error quotes a value.

export const SETTINGS_FORMATS = ['yaml', 'json', 'env'] as const;
export type SettingsFormat = (typeof SETTINGS_FORMATS)[number];

export interface Setting {
  readonly name: string;
  readonly value: string;
  readonly line: number;
}

/** The reason why a file is refused. */
export class LineError extends Error {
  override readonly name = 'LineError';

  constructor(
    readonly line: number,
    reason: string,
  ) {
    super(reason);
  }
}

/** Throws unless the heap has room for this many more bytes. */
export type RequireHeap = (bytes: number) => void;

export function lineAt(text: string, offset: number): number {
  let line = 1;
  for (let at = text.indexOf('\n'); at >= 0 && at < offset; at = text.indexOf('\n', at + 1)) line += 1;
  return line;
}
