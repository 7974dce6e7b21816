// Several authors share the attributes entry of a folder, so `revert --by` undoes an author's changes line by line.
import { type AttributeLines, type Attributes, noAttributes } from '../protocol/attributeLines.js';

/** The lines of a folder as they would be without the changes of one author. */
export class AuthorLines {
  readonly lines = new Map<string, Attributes>();
  private previous: AttributeLines = new Map();

  /** @param versionOf the version of a file whose content the revert leaves or restores */
  constructor(private readonly versionOf: (path: string) => number) {}

  /** Takes the next version of the entry, beginning with the version at the target. */
  add(next: AttributeLines, isByAuthor: boolean): void {
    for (const path of new Set([...this.previous.keys(), ...next.keys()])) {
      const before = this.previous.get(path) ?? noAttributes;
      const after = next.get(path) ?? noAttributes;
      if (!path.endsWith('/')) this.addFile(path, before, after, isByAuthor);
      else if (isByAuthor || before.mode === after.mode) continue;
      else if (after.mode === undefined) this.lines.delete(path);
      else this.lines.set(path, after);
    }
    this.previous = next;
  }

  /**
   * Any sync client adds and removes the line of a file when it sees the file come or go. So the author of the entry matters
   * only where a mode or time is replaced, and otherwise the content that the line describes.
   */
  private addFile(path: string, before: Attributes, after: Attributes, isByAuthor: boolean): void {
    const version = this.versionOf(path);
    let { mode, time } = this.lines.get(path) ?? noAttributes;
    const isOfLaterContent = (after.time?.version ?? 0) > version;
    const isOfRestoredContent = after.time?.version === version;
    if (after.mode !== undefined && after.mode !== before.mode)
      if (before.mode === undefined ? !isOfLaterContent : !isByAuthor) ({ mode } = after);
    const isNewTime = after.time?.ms !== before.time?.ms;
    if (isOfRestoredContent && (time?.version !== version || (isNewTime && !isByAuthor))) ({ time } = after);
    this.lines.set(path, { mode, time });
  }
}
