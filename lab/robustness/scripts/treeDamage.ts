// A random tree of files, and the accidents that can happen to it.
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { IGNORE_FILE, isOutside } from '../../../src/protocol/treeNames.js';
import type { Prng } from '../../kit/prng.js';

const FOLDERS = ['', '', 'src', 'src/lib', 'docs'];
const FILES = ['main.c', 'util.c', 'notes.txt', 'café.txt', 'key', 'run.log', 'keep.log'];
const FILE_MODES = [0o644, 0o644, 0o600, 0o755, 0o777];
const RULES = ['.env', '.env', '*.log', '!keep.log', 'docs/', '*.locked', '# a comment'];

export class RandomTree {
  private count = 0;

  constructor(
    private readonly root: string,
    private readonly prng: Prng,
  ) {}

  create(): void {
    const { root, prng } = this;
    for (let left = prng.between(3, 8); left > 0; left -= 1)
      this.write(join(root, prng.pick(FOLDERS), prng.pick(FILES)));
    if (prng.chance(0.5)) this.writeRules();
  }

  /** Makes one random change, and describes it. */
  damage(): string {
    const { prng } = this;
    const all = readdirSync(this.root, { recursive: true, encoding: 'utf8' }).sort();
    const paths = all
      .filter((each) => !isOutside(each, 'tree') && each !== IGNORE_FILE)
      .map((each) => join(this.root, each));
    if (paths.length === 0) return 'nothing';
    const path = prng.pick(paths);
    const other = prng.pick(paths);
    const [kind, change] = prng.pick(Object.entries(this.changesOf(path, other)));
    change();
    return `${kind} ${path.slice(this.root.length)} (${other.slice(this.root.length)})`;
  }

  private changesOf(path: string, other: string): Record<string, () => void> {
    const { root, prng } = this;
    const isFile = statSync(path).isFile();
    const remove = (target = path): void => rmSync(target, { recursive: true, force: true });
    const isApart = (target: string): boolean =>
      !`${target}/`.startsWith(`${path}/`) && !path.startsWith(`${target}/`);
    const moveTo = (target: string) => (): void => {
      if (!isApart(target)) return;
      remove(target);
      renameSync(path, target);
    };
    const respell = (name: string): (() => void) => moveTo(join(dirname(path), name));
    return {
      overwrite: () => this.write(isFile ? path : join(path, `new${this.count}`)),
      delete: remove,
      chmod: () => chmodSync(path, prng.pick(isFile ? FILE_MODES : [0o700, 0o777])),
      rename: moveTo(`${path}.locked`),
      'rename by case': respell(basename(path).toUpperCase()),
      'rename by Unicode form': respell(basename(path).normalize('NFD')),
      move: moveTo(join(dirname(other), basename(path))),
      'rename over': moveTo(other),
      exchange: () => {
        if (!isApart(other)) return;
        renameSync(other, join(root, 'aside'));
        renameSync(path, other);
        renameSync(join(root, 'aside'), path);
      },
      'swap the type': () => {
        remove();
        if (isFile && prng.chance(0.3)) mkdirSync(path);
        else this.write(isFile ? join(path, 'inner') : path);
      },
      'change the rules': () => (prng.chance(0.3) ? remove(join(root, IGNORE_FILE)) : this.writeRules()),
    };
  }

  private write(path: string): void {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, 'x'.repeat((this.count += 1)));
    chmodSync(path, this.prng.pick(FILE_MODES));
  }

  private writeRules(): void {
    const { root, prng } = this;
    const rules = prng.shuffle(RULES).slice(0, prng.between(1, 3));
    writeFileSync(join(root, IGNORE_FILE), `${rules.join('\n')}\n`);
    if (rules.includes('.env') && !existsSync(join(root, '.env'))) this.write(join(root, '.env'));
  }
}
