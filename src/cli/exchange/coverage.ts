// Which keys a file speaks for. Only those may be deleted because the file lacks them.
import { InputError } from '../../protocol/inputError.js';
import { END_LINE, type ExportHeader } from './keyFormats.js';

/** One of the exports in a file, which may hold several. */
interface Part {
  readonly header: ExportHeader;
  readonly leftOut: ReadonlySet<string>;
  readonly line: number;
  keys: number;
}

/** Follows the lines of a file. All names are those of the file, before any prefix is changed. */
export class Coverage {
  /** Why the file may lack keys of its source. */
  doubt: string | undefined;
  private readonly parts: Part[] = [];
  private open: Part | undefined;
  private hasStrayKeys = false;
  /** The last key, unless the last line of an export follows it. */
  private lastKey: string | undefined;

  /** Whether the file consists of exports that have exactly the number of keys which they state. */
  get isExact(): boolean {
    const { parts } = this;
    return parts.length > 0 && !this.hasStrayKeys && parts.every(({ header, keys }) => keys === header.count);
  }

  /** Undefined if the file does not record them. */
  get prefixes(): string[] | undefined {
    return this.parts.length === 0 ? undefined : this.parts.map(({ header }) => header.prefix);
  }

  isLeftOut(name: string): boolean {
    return this.parts.some(({ leftOut }) => leftOut.has(name));
  }

  /** @throws InputError if the previous export is cut off */
  begin(header: ExportHeader, line: number): void {
    this.finish();
    this.open = { header, leftOut: new Set(header.left_out), line, keys: 0 };
    this.parts.push(this.open);
  }

  addKey(name: string, line: number): void {
    if (name < (this.lastKey ?? ''))
      this.doubt ??= `it is not sorted at line ${line}, as if an export was cut off there`;
    this.lastKey = name;
    if (this.open !== undefined) this.open.keys += 1;
    this.hasStrayKeys ||= this.open === undefined || !name.startsWith(this.open.header.prefix);
  }

  end(): void {
    this.open = undefined;
    this.lastKey = undefined;
  }

  /** To be called at the end of the file. @throws InputError if the last export is cut off */
  finish(): void {
    const { open } = this;
    if (open !== undefined && open.keys < open.header.count)
      throw new InputError(
        `the export that begins in line ${open.line} is cut off after ${open.keys} of its ${open.header.count} keys; ` +
          `repeat the export, or remove line ${open.line} to import only this part`,
      );
    if (this.lastKey !== undefined)
      this.doubt ??= `its keys are not followed by the last line of kv export, ${JSON.stringify(END_LINE)}`;
    this.end();
  }
}
