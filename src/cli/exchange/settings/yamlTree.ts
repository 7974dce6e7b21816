// Turns a YAML document into settings: resolves aliases and merge keys, and joins the names of nested mappings.
import { isAlias, isMap, isScalar, type ParsedNode, type YAMLMap } from 'yaml';
import { shown } from '../../../config/savedText.js';
import { LineError, type RequireHeap, type Setting } from './setting.js';
import {
  DEPTH_MAX,
  explainForeignBlank,
  JSON_COMMENT,
  parseYaml,
  TOO_DEEP,
  UNKNOWN_TAG,
} from './yamlDocument.js';

/** What all aliases together may add to a file. */
const ALIASED_MAX = { values: 100_000, chars: 16 * 1024 * 1024 };

const STANDARD = 'tag:yaml.org,2002:';
/** These tags only name a type, and change no text. */
const KNOWN_TAGS: ReadonlySet<string> = new Set([
  '!',
  ...['str', 'int', 'float', 'bool', 'null', 'timestamp', 'map', 'seq', 'merge'].map(
    (name) => STANDARD + name,
  ),
]);
const JSON_LITERAL = /^(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)$/;
/** Two lines that would be a mapping if a space followed each colon. */
const UNSPACED_MAPPING = /^[\w.-]+[:\uff1a](?!\/\/).*\n\s*[\w.-]+[:\uff1a]/;

interface Member {
  readonly line: number;
  readonly tree: Tree;
}

/** The size of a tree with all its aliases expanded. */
interface Size {
  readonly values: number;
  readonly chars: number;
  readonly depth: number;
}

/** An alias shares the tree of its anchor, so nothing is expanded before its size is known. */
type Tree = Size &
  (
    | { readonly text: string; readonly isPlain: boolean }
    | { readonly items: readonly Tree[] }
    | { readonly members: ReadonlyMap<string, Member> }
  );

const EMPTY: Tree = { text: '', isPlain: true, values: 1, chars: 0, depth: 0 };

/** Also reads JSON, which is a subset of YAML. @throws LineError */
export function readYaml(text: string, requireHeap: RequireHeap): Iterable<Setting> {
  const { root, lineOf } = parseYaml(text, requireHeap);
  if (root === undefined) return [];
  const tree = new TreeBuilder(text, lineOf).build(root);
  if ('members' in tree) return flatten('', tree.members);
  throw new LineError(
    lineOf(root),
    `the file must be a mapping of names to values, but it is ${'items' in tree ? 'a list' : 'a single value'}`,
  );
}

function* flatten(prefix: string, members: ReadonlyMap<string, Member>): Generator<Setting, void, undefined> {
  for (const [name, { line, tree }] of members)
    if ('members' in tree && tree.members.size > 0) yield* flatten(`${prefix}${name}/`, tree.members);
    else yield { name: prefix + name, line, value: 'text' in tree ? tree.text : writeJson(tree) };
}

/** A number keeps its digits. A word that JSON lacks, such as `no` or `007`, becomes a string. */
function writeJson(tree: Tree): string {
  if ('items' in tree) return `[${tree.items.map(writeJson).join(',')}]`;
  if ('members' in tree)
    return `{${[...tree.members].map(([name, member]) => `${JSON.stringify(name)}:${writeJson(member.tree)}`).join(',')}}`;
  const { text, isPlain } = tree;
  if (isPlain && (text === '' || text === '~')) return 'null';
  return isPlain && JSON_LITERAL.test(text) ? text : JSON.stringify(text);
}

function sizeOf(children: readonly Tree[], names: Iterable<string> = []): Size {
  const size = { values: 1, chars: 0, depth: 1 };
  for (const name of names) size.chars += name.length;
  for (const { values, chars, depth } of children) {
    size.values += values;
    size.chars += chars;
    size.depth = Math.max(size.depth, depth + 1);
  }
  return size;
}

/** Visits the nodes in the order of the text, in which an anchor precedes its aliases. */
class TreeBuilder {
  /** Undefined while the value of the anchor is being read. */
  private readonly anchors = new Map<string, Tree | undefined>();
  private readonly aliased = { values: 0, chars: 0 };

  constructor(
    private readonly text: string,
    private readonly lineOf: (node: ParsedNode) => number,
  ) {}

  build(node: ParsedNode | null): Tree {
    if (node === null) return EMPTY;
    if (isAlias(node)) return this.resolve(node, node.source);
    const { anchor, tag } = node;
    if (tag !== undefined && !KNOWN_TAGS.has(tag)) throw this.refusal(node, UNKNOWN_TAG);
    if (anchor !== undefined) this.anchors.set(anchor, undefined);
    let tree: Tree;
    if (isScalar(node)) {
      if (node.type === 'PLAIN') this.checkUnquoted(node);
      const isPlain = node.type === 'PLAIN' && tag !== '!' && tag !== `${STANDARD}str`;
      tree = { text: node.source, isPlain, values: 1, chars: node.source.length, depth: 0 };
    } else if (isMap(node)) tree = this.buildMapping(node);
    else {
      const items = node.items.map((item) => this.build(item));
      tree = { items, ...sizeOf(items) };
    }
    if (tree.depth > DEPTH_MAX) throw this.refusal(node, TOO_DEEP);
    // The anchor may have been defined again inside its value.
    if (anchor !== undefined) this.anchors.set(anchor, this.anchors.get(anchor) ?? tree);
    return tree;
  }

  /** Unquoted text takes in whatever was meant as syntax, but is none. */
  private checkUnquoted(node: ParsedNode): void {
    const typed = this.text.slice(node.range[0], node.range[1]);
    // A password such as &x would be an anchor without a value.
    if (typed === '' && (node.anchor !== undefined || ('tag' in node && node.tag === '!')))
      throw this.refusal(node, 'this anchor or tag has no value; if the word is text, put it in quotes');
    const blank = explainForeignBlank(typed);
    if (blank !== undefined) throw this.refusal(node, blank);
    if (UNSPACED_MAPPING.test(typed))
      throw this.refusal(
        node,
        'these lines would be one value; put a space after each colon, or the text in quotes',
      );
  }

  private resolve(alias: ParsedNode, anchor: string): Tree {
    const tree = this.anchors.get(anchor);
    if (tree === undefined)
      throw this.refusal(
        alias,
        this.anchors.has(anchor)
          ? 'this alias is inside the value to which it refers'
          : 'no earlier anchor has the name of this alias; if the word that begins with * is text, put the value in quotes',
      );
    const { aliased } = this;
    aliased.values += tree.values;
    aliased.chars += tree.chars;
    if (aliased.values <= ALIASED_MAX.values && aliased.chars <= ALIASED_MAX.chars) return tree;
    throw this.refusal(
      alias,
      `the aliases expand to more than ${ALIASED_MAX.values} values or ${ALIASED_MAX.chars} characters; split the file`,
    );
  }

  private buildMapping({ items }: YAMLMap.Parsed): Tree {
    const members = new Map<string, Member>();
    /** The lines of the names that are not merged, which may override those that are. */
    const ownLines = new Map<string, number>();
    let hasMerged = false;
    for (const { key, value } of items) {
      const name = this.build(key);
      const line = this.lineOf(key);
      if (!('text' in name))
        throw new LineError(
          line,
          'a name must be text; put a value that begins with {{ in quotes, or render the template first',
        );
      if (name.isPlain && /^\/[/*]/.test(name.text)) throw new LineError(line, JSON_COMMENT);
      const tree = this.build(value);
      if (name.isPlain && name.text === '<<') {
        if (hasMerged)
          throw new LineError(
            line,
            'the merge key is repeated; merge several mappings with <<: [*first, *second]',
          );
        hasMerged = true;
        merge(tree, members, line);
        continue;
      }
      const earlier = ownLines.get(name.text);
      if (earlier !== undefined)
        throw new LineError(
          line,
          `the name ${shown(name.text)} is also in line ${earlier}; remove one of them`,
        );
      ownLines.set(name.text, line);
      members.set(name.text, { line, tree });
    }
    const trees = [...members.values()].map(({ tree }) => tree);
    return { members, ...sizeOf(trees, members.keys()) };
  }

  private refusal(node: ParsedNode, reason: string): LineError {
    return new LineError(this.lineOf(node), reason);
  }
}

/** Adds the members whose names are missing, so the first mapping of a list takes precedence. */
function merge(merged: Tree, members: Map<string, Member>, line: number): void {
  for (const source of 'items' in merged ? merged.items : [merged]) {
    if (!('members' in source))
      throw new LineError(line, 'the merge key << needs a mapping, or a list of mappings');
    for (const [name, member] of source.members) if (!members.has(name)) members.set(name, member);
  }
}
