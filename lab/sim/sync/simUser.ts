import { foldedName } from '../../../src/protocol/treeNames.js';
import type { Prng } from '../../kit/prng.js';
import type { AttributeLedger } from './attributeLedger.js';
import type { SyncFault } from './faults.js';
import type { Ledger } from './ledger.js';
import { privateName } from './privateModes.js';
import type { SimFolder } from './simFolder.js';

/** Parts that many texts have, so that files share blocks, also with files that are long gone. */
const COMMON = ['common 1........', 'common 2........', 'common 3........'];
const UNIQUE_CHARS = 16;
/** The user never takes the last files away: an empty folder stops the client, as it should. */
export const KEPT_FILE = 'kept';

const FILE_MODES = [0o600, 0o644, 0o755];
const FOLDER_MODES = [0o700, 0o750, 0o755];

/** Names that users choose from; folders only where they travel. */
export interface UserNames {
  readonly files: readonly string[];
  readonly folders: readonly string[];
  readonly faultKinds: readonly SyncFault[];
}

/**
 * The prefix of names that users spell in two ways, or use for a file and a folder in turn. If the prefix ends with a
 * digit, only that user creates and changes the names. All users share the others, so those names may collide. Any user
 * may edit and delete the files with accents.
 */
export function familyOf(path: string): string | undefined {
  return /^(?:case|swap|café)\d?/.exec(foldedName(path))?.[0];
}

/** Simulated users who edit their files concurrently with the sync client. */
export class SimUser {
  private texts = 0;
  /** Texts whose files the user has renamed to a different letter case. */
  private readonly respelled = new Set<string>();

  constructor(
    private readonly client: number,
    private readonly folder: SimFolder,
    private readonly names: UserNames,
    private readonly ledger: Ledger,
    private readonly attributes: AttributeLedger,
    private readonly random: Prng,
  ) {}

  /** @returns what was done, in a few words */
  act(): string {
    const before = this.folder.paths;
    const isArranging = this.names.folders.length > 0 && this.random.chance(0.4);
    const what = this.injectFault() ?? (isArranging ? this.arrange() : this.work());
    this.attributes.cameOrWent(before, this.folder.paths);
    return what;
  }

  /** Follows the client's advice about colliding names: renames each such file of this user. */
  giveUp(family: string): void {
    const { folder } = this;
    const before = folder.paths;
    for (const name of folder.userNames.filter((path) => familyOf(path) === family))
      folder.move(name, `moved ${this.client}.${(this.texts += 1)}`);
    for (const path of folder.userFolders) if (familyOf(path) === family) folder.discardFolder(path);
    this.attributes.cameOrWent(before, folder.paths);
  }

  /** Undefined when the user does something ordinary. */
  private injectFault(): string | undefined {
    const { random, names, client } = this;
    const isTree = names.folders.length > 0;
    const owner = (): string => random.pick([`${client}`, `${client}`, '']);
    const inside = (): string => (isTree && random.chance(0.5) ? '/in.txt' : '.txt');
    const actions: Partial<Record<SyncFault, () => string | undefined>> = {
      refusedNames: () => this.save(random.pick(['what?.txt', `10:30${inside()}`])),
      accents: () => this.save(`café${client}${inside()}`),
      letterCase: () => this.changeCase(`case${owner()}`, inside()),
      swaps: () => (isTree ? this.swap(`swap${owner()}`) : undefined),
      privateFiles: () => this.chmod(),
      storedMoves: () => (isTree ? this.savePrivate() : undefined),
      hiddenEdits: () => this.editKeepingTime(),
    };
    for (const fault of names.faultKinds) {
      const action = actions[fault];
      if (action !== undefined && random.chance(0.15)) return action();
    }
    return undefined;
  }

  /** Creates a file that only its owner can read from the start. */
  private savePrivate(): string {
    const { folder, random } = this;
    const name = privateName(this.client, (this.texts += 1));
    const text = this.text(UNIQUE_CHARS);
    const mode = random.pick([0o600, 0o700]);
    folder.save(name, text, mode);
    this.attributes.chose(this.client, name, mode, true);
    return `save ${name} privately: ${text}`;
  }

  /** Edits a file as tag editors and encrypted containers do: its size and modification time stay the same. */
  private editKeepingTime(): string | undefined {
    const { random, folder } = this;
    const files = folder.userNames.filter((name) => name !== KEPT_FILE && this.mayChange(name));
    if (files.length === 0) return undefined;
    const file = random.pick(files);
    const text = this.text(folder.textOf(file).length);
    folder.overwrite(file, text, folder.timeOf(file));
    return `overwrite ${file} and restore its time: ${text}`;
  }

  /** Changes the letter case of a file's name, or of its folder's. */
  private changeCase(stem: string, rest: string): string {
    const { folder } = this;
    const lower = rest.startsWith('/') ? stem : `${stem}${rest}`;
    const there = [...folder.paths].filter((path) => foldedName(path) === lower);
    const [from] = there;
    if (from === undefined) return this.save(`${stem}${rest}`);
    if (there.length > 1) return 'nothing';
    if (from === lower && rest.startsWith('/') && this.random.chance(0.3))
      return this.save(`${from}/more.txt`);
    const to = from === lower ? `${stem.toUpperCase()}${lower.slice(stem.length)}` : lower;
    for (const name of folder.userNames.filter((path) => path === from || path.startsWith(`${from}/`))) {
      const text = folder.textOf(name);
      if (this.respelled.has(text)) this.attributes.cameBack(text);
      this.respelled.add(text);
    }
    folder.respell(from, to);
    return `rename ${from} ${to}`;
  }

  private swap(name: string): string {
    const { folder } = this;
    const isFile = folder.has(name);
    this.attributes.missed(name);
    if (isFile) folder.discard(name);
    else folder.discardFolder(name);
    return `swap, ${this.save(isFile ? `${name}/${this.random.pick(['in.txt', 'deep/in.txt'])}` : name)}`;
  }

  private mayChange(path: string): boolean {
    const owner = /^(?:case|swap)(\d)/i.exec(path)?.[1];
    return owner === undefined || Number(owner) === this.client;
  }

  /** Folders come and go, and permissions change. */
  private arrange(): string {
    const { random, folder, names } = this;
    const place = random.pick(names.folders);
    const action = random.next();
    if (action < 0.25) {
      folder.makeFolder(place);
      return `mkdir ${place}`;
    }
    if (action < 0.4) {
      folder.discardFolder(place);
      return `rm -r ${place}`;
    }
    return this.chmod();
  }

  private chmod(): string {
    const { random, folder } = this;
    const path = random.pick(
      [...folder.userNames, ...folder.userFolders].filter((each) => this.mayChange(each)),
    );
    const mode = random.pick(folder.userFolders.includes(path) ? FOLDER_MODES : FILE_MODES);
    for (const [each, isVisible] of folder.chmod(path, mode))
      this.attributes.chose(this.client, each, mode, isVisible);
    return `chmod ${mode.toString(8)} ${path}`;
  }

  private work(): string {
    const { random, folder } = this;
    const files = folder.userNames.filter((name) => name !== KEPT_FILE && this.mayChange(name));
    const file = files.length === 0 ? undefined : random.pick(files);
    const name = random.pick(this.names.files);
    const action = random.next();
    if (file === undefined || action < 0.25) return this.save(name);
    if (action < 0.4) return this.save(file);
    if (action < 0.6) {
      const text = this.text(random.chance(0.7) ? folder.textOf(file).length : undefined);
      folder.overwrite(file, text);
      return `overwrite ${file}: ${text}`;
    }
    if (action < 0.8) {
      folder.discard(file);
      return `delete ${file}`;
    }
    return this.rename(file, name);
  }

  /** Another edit of a file. */
  save(name: string): string {
    if (!this.folder.takes(name)) return 'nothing';
    const text = this.text();
    this.folder.save(name, text);
    return `save ${name}: ${text}`;
  }

  private rename(from: string, to: string): string {
    const { folder, ledger } = this;
    if (folder.has(to) || !ledger.isNew(to, folder.textOf(from))) return 'nothing';
    folder.move(from, to);
    return `rename ${from} ${to}`;
  }

  /** A text that is unique, with a few exceptions. @param chars its length; undefined: any length */
  private text(chars?: number): string {
    const { random } = this;
    if (chars === undefined && random.chance(0.05)) return random.pick(['', 'the same']);
    this.texts += 1;
    const unique = `user ${this.client}: ${this.texts}`.padEnd(UNIQUE_CHARS, '.');
    const parts = Array.from({ length: 4 }, () => random.pick(COMMON));
    return (unique + parts.join('')).slice(
      0,
      Math.max(UNIQUE_CHARS, chars ?? UNIQUE_CHARS * random.between(1, 4)),
    );
  }
}
