import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';

export const root = join(import.meta.dirname, '..', '..');

/** A fenced block of a page. */
export interface Block {
  readonly page: string;
  /** The line of the opening fence, from 1. */
  readonly line: number;
  readonly language: string;
  readonly text: string;
  /** The reason in a comment `<!-- not run: REASON -->` before the block. */
  readonly notRun: string | undefined;
  /** What an `sh` block prints, according to a `text` block directly after it. */
  readonly output?: string;
}

export interface Page {
  /** Relative to the root of the tree. */
  readonly path: string;
  readonly text: string;
}

/** The pages for readers, the README first. */
export function readPages(): Page[] {
  const docs = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .sort()
    .map((name) => `docs/${name}`);
  return [
    'README.md',
    'CHANGELOG.md',
    'CONTRIBUTING.md',
    'SECURITY.md',
    'chaos/README.md',
    'lab/README.md',
    ...docs,
  ].map((path) => ({
    path,
    text: readFileSync(join(root, path), 'utf8'),
  }));
}

export function blocksOf({ path, text }: Page): Block[] {
  const blocks: Block[] = [];
  const lines = text.split('\n');
  let remark: string | undefined;
  /** A comment `<!-- first run: COMMAND -->` stands for what the reader does by eye before a console block. */
  let first = '';
  for (let index = 0; index < lines.length; index += 1) {
    const line = lines[index] ?? '';
    const fence = /^( *)```(\w*)$/.exec(line);
    if (fence === null) {
      remark = /^ *<!-- not run: (.+) -->$/.exec(line)?.[1] ?? (line.trim() === '' ? remark : undefined);
      if (line.startsWith('<!-- first run: ')) first = line.replace(/^<!-- first run: (.+) -->$/, '$$ $1\n');
      continue;
    }
    const [, indent = '', language = ''] = fence;
    const end = lines.indexOf(`${indent}\`\`\``, index + 1);
    if (end < 0) throw new Error(`${path}:${index + 1}: the block has no end`);
    const inside = lines.slice(index + 1, end).map((inner) => inner.slice(indent.length));
    const previous = blocks.at(-1);
    if (language === 'text' && previous?.language === 'sh' && lines[index - 2] === `${indent}\`\`\``)
      blocks[blocks.length - 1] = { ...previous, output: inside.join('\n') };
    else
      blocks.push({
        page: path,
        line: index + 1,
        language,
        text: `${first}${inside.join('\n')}\n`,
        notRun: remark,
      });
    remark = undefined;
    first = '';
    index = end;
  }
  return blocks;
}

/** What an interactive zsh without settings reads differently from bash, outside quotes. */
const UNPORTABLE = [
  { what: 'a comment', pattern: /(?:^|[\s;])#/ },
  { what: 'an unquoted ? or [', pattern: /[\w/]\?|\S\[|\[\S/ },
  { what: 'an unquoted =word', pattern: /\s=\w/ },
  { what: 'a history expansion', pattern: /![^\s=(]/ },
  { what: 'a modifier after a variable', pattern: /\$\w+:[a-zA-Z]/ },
  { what: 'a special variable of zsh', pattern: /(?:^|\s)(?:status|path)=/ },
  { what: 'an option that zsh understands differently', pattern: /\b(?:jobs|read) -p/ },
];

/** The commands of a block that cannot be pasted into both bash and zsh. */
export function unportableCommands({ page, line, language, text }: Block): string[] {
  const lines = text.split('\n');
  const typed = language === 'console' ? lines.filter((one) => /^[$#] /.test(one)) : lines;
  return (['sh', 'console'].includes(language) ? typed : []).flatMap((command) => {
    const unquoted = command.replace(/'[^']*'|"(?:\\.|[^"\\])*"|\$\{[^}]*\}/g, "''");
    const found = UNPORTABLE.filter(({ pattern }) => pattern.test(unquoted));
    return found.map(({ what }) => `${page}:${line}: ${what}: ${command}`);
  });
}

/** The text of a page without what is in its fenced blocks; lines keep their numbers. */
function withoutBlocks({ text }: Page): string[] {
  let inside = false;
  return text.split('\n').map((line) => {
    const isFence = /^ *```/.test(line);
    if (isFence) inside = !inside;
    return inside || isFence ? '' : line;
  });
}

const PROSE_WIDTH = 100;

/** Lines of prose that are too wide. Tables, headings and the targets of links may be. */
export function wideLines(page: Page): string[] {
  return withoutBlocks(page).flatMap((line, index) => {
    if (/^\s*(?:\||#|<)/.test(line)) return [];
    const start = /^\s*(?:[-*] |\d+\. )?/.exec(line)?.[0].length ?? 0;
    const measured = line.replace(/\]\([^)]*\)/g, ']()');
    // A single word, or code that cannot be broken, has no narrower form.
    const breakable = measured.replace(/`[^`]*`/g, (code) => '`'.repeat(code.length));
    const canBeBroken = breakable.lastIndexOf(' ', PROSE_WIDTH) >= start;
    if (measured.length <= PROSE_WIDTH || !canBeBroken) return [];
    return [`${page.path}:${index + 1}: ${measured.length} characters`];
  });
}

/** The anchor that GitHub gives to a heading. */
function anchorOf(heading: string): string {
  return heading
    .trim()
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\s_-]/gu, '')
    .replaceAll(' ', '-');
}

function anchorsOf(page: Page): Set<string> {
  const anchors = withoutBlocks(page).flatMap((line) => {
    const heading = /^#+ (.+)$/.exec(line)?.[1];
    return heading === undefined ? [] : [anchorOf(heading)];
  });
  // GitHub numbers the repetitions of a heading.
  return new Set(
    anchors.map((anchor, at) => {
      const earlier = anchors.slice(0, at).filter((other) => other === anchor).length;
      return earlier === 0 ? anchor : `${anchor}-${earlier}`;
    }),
  );
}

/** Links to files that do not exist, or to headings that a page does not have. */
export function brokenLinks(page: Page, pages: readonly Page[]): string[] {
  return withoutBlocks(page).flatMap((line, index) =>
    [...line.replace(/`[^`]*`/g, '').matchAll(/\]\(([^)\s]+)\)/g)].flatMap(([, target = '']) => {
      // The Raft page exists only after a build, and a test of the guide for students reads its links.
      if (/^[a-z]+:|dist\/web\/raft\.html#v1\./.test(target)) return [];
      const [path = '', anchor] = target.split('#');
      const file = path === '' ? page.path : normalize(join(dirname(page.path), path));
      const where = `${page.path}:${index + 1}: ${target}`;
      if (path !== '' && !existsSync(join(root, file))) return [`${where}: there is no such file`];
      if (anchor === undefined) return [];
      const linked = pages.find((other) => other.path === file);
      return linked !== undefined && anchorsOf(linked).has(anchor)
        ? []
        : [`${where}: there is no such heading`];
    }),
  );
}
