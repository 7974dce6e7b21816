// A prefix is plain text, so `app` covers `app-admin/` as well as `app/`. A command that deletes, reverts or hands over
// the names of today refuses a prefix that covers such a sibling. One that also hands over future names needs a separator.

/** Notices that a prefix such as `app` covers both the folder `app/` and a sibling such as `app-old/`. */
export class SiblingCheck {
  private hasFolder = false;
  private sibling: string | undefined;
  /** A name in a folder such as `app-old/`, which is a sibling even while `app/` is empty. */
  private inOtherFolder: string | undefined;

  constructor(private readonly prefix: string) {}

  /** @param name begins with the prefix */
  add(name: string): void {
    const next = name[this.prefix.length];
    if (next === '/') this.hasFolder = true;
    else if (next !== undefined) {
      this.sibling ??= name;
      const rest = name.slice(this.prefix.length);
      if (this.inOtherFolder === undefined && /^[^\p{L}\p{M}\p{N}].*\//su.test(rest))
        this.inOtherFolder = name;
    }
  }

  get warning(): string | undefined {
    const { prefix, hasFolder } = this;
    if (prefix === '' || prefix.endsWith('/')) return undefined;
    const sibling = hasFolder ? this.sibling : endsInWord(prefix) ? this.inOtherFolder : undefined;
    if (sibling === undefined) return undefined;
    const given = JSON.stringify(prefix);
    const other = JSON.stringify(sibling);
    const folder = JSON.stringify(`${prefix}/`);
    const [separator = ''] = sibling.slice(prefix.length);
    const forSibling = hasFolder ? '' : `, and for that name, ${JSON.stringify(prefix + separator)}`;
    return `the prefix ${given} also covers ${other}; for the folder alone, write ${folder}${forSibling}`;
  }
}

/** Why the prefix reaches too far among these names, of which those without the prefix do not count. */
export function siblingProblem(prefix: string, names: Iterable<string>): string | undefined {
  const check = new SiblingCheck(prefix);
  for (const name of names) if (name.startsWith(prefix)) check.add(name);
  return check.warning;
}

/** Whether a prefix such as `app` lacks a separator, such as the slash of `app/`. */
export function endsInWord(prefix: string): boolean {
  return /[\p{L}\p{M}\p{N}]$/u.test(prefix);
}

/** Why the prefix may reach too far among names that do not exist yet. */
export function separatorProblem(prefix: string): string | undefined {
  if (!endsInWord(prefix)) return undefined;
  const given = JSON.stringify(prefix);
  const other = JSON.stringify(`${prefix}-admin/`);
  const folder = JSON.stringify(`${prefix}/`);
  return `the prefix ${given} does not end with a separator, so it also covers names such as ${other}; for the folder alone, write ${folder}`;
}
