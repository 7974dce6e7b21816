import { expect } from 'chai';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parse } from 'yaml';
import { checkHistory, decodeHistory } from '../../lab/kit/linearizability/index.js';
import {
  blocksOf,
  brokenLinks,
  readPages,
  root,
  unportableCommands,
  wideLines,
  type Block,
  type Page,
} from './markdown.js';

/** Languages of blocks that are run (test/docs/commands.long.ts), that are parsed, and that are only shown. */
const RUN = ['sh', 'console', 'python', 'ts'];
const PARSED = ['json', 'yaml'];
const SHOWN = [''];

const at = ({ page, line }: Block): string => `${page}:${line}`;

function page(text: string): Page {
  return { path: 'docs/a.md', text };
}

describe('documents: their form', () => {
  const pages = readPages();
  const blocks = pages.flatMap(blocksOf);
  const scripts = Object.keys(
    (JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { scripts: object }).scripts,
  );

  it('has prose that fits the width', () => {
    const wide = pages.flatMap(wideLines);
    const advice = 'npx prettier --prose-wrap always --print-width 100 --write FILE';
    expect(wide, `run ${advice}`).to.deep.equal([]);
  });

  it('links to what exists', () => {
    expect(pages.flatMap((one) => brokenLinks(one, pages))).to.deep.equal([]);
  });

  it('is reached by links from the README', () => {
    const seen = new Set(['README.md']);
    for (const path of seen) {
      const text = pages.find((one) => one.path === path)?.text ?? '';
      for (const [, target = ''] of text.matchAll(/\]\(([\w./-]+\.md)/g))
        seen.add(join(dirname(path), target));
    }
    expect(pages.map(({ path }) => path).filter((path) => !seen.has(path))).to.deep.equal([]);
  });

  it('has an index that lists every page', () => {
    const index = pages.find(({ path }) => path === 'docs/README.md')?.text ?? '';
    const inParts = pages.flatMap(({ path }) => /^docs\/(.+\/.+)$/.exec(path)?.[1] ?? []);
    expect(inParts).not.to.be.empty;
    expect(inParts.filter((path) => !index.includes(`](${path})`))).to.deep.equal([]);
  });

  it('has short guides, which leave the edge cases to the reference', () => {
    for (const { path, text } of pages.filter(
      (one) => !/^(?:docs\/(?:reference|internals)\/|lab\/|CHANGELOG)/.test(one.path),
    ))
      expect(text.trim().split(/\s+/).length, path).to.be.at.most(path === 'README.md' ? 900 : 1_500);
  });

  it('mentions earlier releases only in the changelog, the guarantees and the page about upgrading', () => {
    const mentioning = pages.filter(({ text }) => /releases?\s\d\.\d|feature\slevel\s\d/i.test(text));
    expect(mentioning.map(({ path }) => path)).to.deep.equal([
      'CHANGELOG.md',
      'docs/reference/guarantees.md',
      'docs/reference/upgrading.md',
    ]);
  });

  it('has blocks in languages that are known, so that each is run, parsed or meant to be looked at', () => {
    const known = [...RUN, ...PARSED, ...SHOWN];
    expect(blocks.filter(({ language }) => !known.includes(language)).map(at)).to.deep.equal([]);
  });

  it('has no commands in blocks that are only shown', () => {
    const commands = /^(?:\$ |npm |npx |curl |surfstore |node |\.\/run-server|python)/m;
    const hidden = blocks.filter(({ language, text }) => SHOWN.includes(language) && commands.test(text));
    expect(hidden.map(at)).to.deep.equal([]);
  });

  it('has commands that can be pasted into zsh, which takes a comment for arguments', () => {
    expect(blocks.flatMap(unportableCommands)).to.deep.equal([]);
  });

  it('has JSON and YAML that can be parsed', () => {
    for (const block of blocks.filter(({ language }) => PARSED.includes(language))) {
      const parts =
        block.language === 'json' && !block.text.startsWith('{\n')
          ? block.text.trim().split('\n')
          : [block.text];
      for (const part of parts) {
        expect(
          () => (block.language === 'json' ? JSON.parse(part) : parse(part)) as unknown,
          at(block),
        ).not.to.throw();
      }
    }
  });

  it('has an example of a history that can be read, and is linearizable', () => {
    const example = blocks.find(
      ({ page: path, text }) => path === 'docs/reference/chaos.md' && text.startsWith('{"format"'),
    );
    const operations = decodeHistory(example?.text ?? '');
    expect(operations).to.have.length.above(3);
    expect(checkHistory(operations)).to.include({ ok: true });
  });

  it('names scripts of package.json, and files, that exist', () => {
    const named = pages.flatMap(({ path, text }) =>
      [...text.matchAll(/npm run (?:--silent )?([\w:-]+)/g)].map(([, name = '']) => ({
        path,
        name,
      })),
    );
    expect(named).not.to.be.empty;
    expect(named.filter(({ name }) => !scripts.includes(name))).to.deep.equal([]);
    const files = pages.flatMap(({ path, text }) =>
      [...text.matchAll(/`((?:src|lab|test|chaos|scripts)\/[\w./-]+\.\w+)`/g)].map(([, file = '']) => ({
        path,
        file,
      })),
    );
    expect(files.filter(({ file }) => !existsSync(join(root, file)))).to.deep.equal([]);
  });

  it('names checks that exist', () => {
    const known = readFileSync(join(root, 'scripts', 'check.sh'), 'utf8').match(/^[\w-]+(?= +\|)/gm);
    const named = pages.flatMap(({ text }) => text.match(/(?<=npm run check -- )[a-z][\w-]*/g) ?? []);
    expect(named).not.to.be.empty;
    expect(known).to.include.members(named);
  });

  it('has every page that the sources name', () => {
    const sources = ['src', 'lab', 'chaos', 'scripts'].flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
        .filter((name) => /\.(?:tsx?|mjs|sh)$/.test(name))
        .map((name) => join(folder, name)),
    );
    const named = [
      ...sources,
      'run-server.sh',
      'run-client.sh',
      'run-tester.sh',
      'docs/openapi.yaml',
      'packaging/alerts.yml',
      'packaging/kubernetes/kustomization.yaml',
    ].flatMap((file) => {
      const paths = readFileSync(join(root, file), 'utf8').match(/\b(?:docs|chaos)\/[\w/-]+\.md\b/g) ?? [];
      return paths.map((path) => ({ file, path }));
    });
    expect(named).not.to.be.empty;
    expect(named.filter(({ path }) => !existsSync(join(root, path)))).to.deep.equal([]);
  });

  describe('the rules can fail', () => {
    it('finds wide prose, and leaves tables and links alone', () => {
      const wide = 'word '.repeat(25);
      expect(wideLines(page(`${wide}\n| ${wide} |\n\`\`\`\n${wide}\n\`\`\``))).to.have.length(1);
      expect(wideLines(page(`[a](https://example.org/${'x'.repeat(120)})`))).to.deep.equal([]);
    });

    it('finds commands that zsh reads differently, and leaves quoted text alone', () => {
      const found = (command: string): string[] =>
        blocksOf(page(`\`\`\`sh\n${command}\n\`\`\``)).flatMap(unportableCommands);
      const wrong = ['ls # all', '# all', 'curl a/b?c', 'pip install a[b]', 'ls =a', 'ls $a:h', 'path=a'];
      for (const command of [...wrong, 'kill $(jobs -p)', 'a=($!)'])
        expect(found(command), command).to.have.length(1);
      expect(found(`[ -d a ] || curl 'a/b?c # d' "e#f" \${g:?} h#i`)).to.deep.equal([]);
    });

    it('finds the output that is shown directly after a block', () => {
      const commands = '```sh\na\n```\n\n';
      const output = '```text\nb\n```\n';
      expect(blocksOf(page(commands + output)).map((block) => block.output)).to.deep.equal(['b']);
      const apart = blocksOf(page(`${commands}Prose.\n\n${output}`));
      expect(apart.map(({ language }) => language)).to.deep.equal(['sh', 'text']);
    });

    it('finds broken links', () => {
      const one = page('# The one\n[a](#the-one) [b](#none) [c](missing.md) [d](https://example.org)');
      expect(brokenLinks(one, [one])).to.have.length(2);
    });

    it('finds the reason why a block is not run', () => {
      const [first, second] = blocksOf(
        page('<!-- not run: it takes hours -->\n\n```sh\na\n```\n\n```sh\nb\n```\n'),
      );
      expect(first).to.include({ language: 'sh', text: 'a\n', notRun: 'it takes hours' });
      expect(second).to.include({ text: 'b\n', notRun: undefined });
    });
  });
});
