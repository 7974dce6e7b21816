// The names in an archive, as a radix tree. Each node knows how much is kept under its prefix, which decides what is
// evicted, and which changes were lost there, which decides how far back a prefix can be read.

/** The memory of a node, besides its prefix. Replicated, like the sizes of `protocol/sizes.ts`. */
const NODE_BYTES = 160;

/** The revisions of the newest lost change, and of the newest lost change with a note; 0 for none. */
export type Gap = readonly [any: number, noted: number];

const NO_GAP: Gap = [0, 0];

/** A change in the chain of its name. */
interface Link<Item> {
  readonly name: string;
  readonly bytes: number;
  earlier: Item | undefined;
  later: Item | undefined;
}

/** A node as a snapshot stores it: the prefix, and the node's `inherited` and `lost`. */
export type StoredNode = readonly [prefix: string, ...inherited: Gap, ...lost: Gap];

class Node<Item> {
  children: Node<Item>[] | undefined = undefined;
  /** The size of this node and its changes, and of all nodes below it. */
  bytes = 0;
  /** The ends of the chain of the name that equals the prefix. */
  oldest: Item | undefined = undefined;
  newest: Item | undefined = undefined;
  /** Covers the prefix as a name, and the longer names that have no child. */
  lost: Gap;
  /** The character after the parent's prefix. Reading it from the prefix would miss the processor's cache. */
  letter: number;

  /** @param inherited covers the names that lead from the parent towards this node, but lack its whole prefix */
  constructor(
    readonly prefix: string,
    public parent: Node<Item> | undefined,
    public inherited: Gap,
  ) {
    this.lost = inherited;
    this.letter = prefix.charCodeAt(parent?.prefix.length ?? 0) | 0;
  }

  /** The child whose prefix continues as the name does. */
  childFor(name: string): Node<Item> | undefined {
    const letter = name.charCodeAt(this.prefix.length);
    for (const child of this.children ?? []) if (child.letter === letter) return child;
    return undefined;
  }
}

/**
 * A node is removed once nothing is kept under it, and its parent takes over its gap. The records of gaps are therefore
 * bounded, and may report too much, but never too little.
 */
export class ArchiveTree<Item extends Link<Item>> {
  /** The gap of all names. */
  private total = NO_GAP;
  private readonly root = new Node<Item>('', undefined, NO_GAP);

  get bytes(): number {
    return this.root.bytes;
  }

  newestOf(name: string): Item | undefined {
    const path = pathOf(name);
    const node = this.nearest(path);
    return node.prefix.length === path.length ? node.newest : undefined;
  }

  /** The changes of a name must arrive in order. */
  add(item: Item): void {
    const node = this.place(pathOf(item.name));
    item.earlier = node.newest;
    if (node.newest === undefined) node.oldest = item;
    else node.newest.later = item;
    node.newest = item;
    grow(node, item.bytes);
  }

  /** The oldest change of the name that is reached by always descending to where most is kept. */
  nextToEvict(): Item | undefined {
    for (let node = this.root; ;) {
      let ownBytes = node.bytes;
      let largest: Node<Item> | undefined;
      for (const child of node.children ?? []) {
        ownBytes -= child.bytes;
        if (largest === undefined || isLarger(child, largest)) largest = child;
      }
      if (largest === undefined || (node.oldest !== undefined && ownBytes >= largest.bytes))
        return node.oldest;
      node = largest;
    }
  }

  /** Removes the oldest change of a name. */
  remove(item: Item, gap = NO_GAP): void {
    let node = this.nearest(pathOf(item.name));
    node.oldest = item.later;
    if (item.later === undefined) node.newest = undefined;
    else item.later.earlier = undefined;
    item.later = undefined;
    node.lost = merged(node.lost, gap);
    this.total = merged(this.total, gap);
    let freedBytes = item.bytes;
    for (; node.parent !== undefined && !node.oldest && !node.children?.length; node = node.parent) {
      const { parent } = node;
      parent.children?.splice(parent.children.indexOf(node), 1);
      parent.lost = merged(parent.lost, node.lost);
      freedBytes += NODE_BYTES + node.prefix.length;
    }
    grow(node, -freedBytes);
  }

  /** The gap of one name, or of all names with a prefix. */
  gapOf(name: string, isExact: boolean): Gap {
    if (name === '' && !isExact) return this.total;
    const path = pathOf(name);
    const node = this.nearest(path);
    const top = node.prefix.length === path.length ? node : node.childFor(path);
    if (top === undefined || (top === node && isExact)) return node.lost;
    if (isExact || !top.prefix.startsWith(path)) return top.inherited;
    return nodesFrom(top).reduce((gap, { lost }) => merged(gap, lost), NO_GAP);
  }

  /** The nodes that the changes alone do not restore, parents first. */
  storedNodes(): StoredNode[] {
    return nodesFrom(this.root)
      .filter(({ oldest, lost }) => oldest === undefined || lost[0] > 0)
      .map(({ prefix, inherited, lost }) => [prefix, inherited[0], inherited[1], lost[0], lost[1]]);
  }

  /** Takes the {@link storedNodes}, after all changes have been added. */
  restore([prefix, inherited, inheritedNoted, lost, lostNoted]: StoredNode): void {
    const node = this.place(prefix);
    node.inherited = merged(NO_GAP, [inherited, inheritedNoted]);
    node.lost = merged(node.inherited, [lost, lostNoted]);
    this.total = merged(this.total, node.lost);
  }

  /** The node with the longest prefix of the name. */
  private nearest(name: string): Node<Item> {
    for (let node = this.root; ;) {
      const child = node.childFor(name);
      if (child === undefined || sharedLength(child, name) < child.prefix.length) return node;
      node = child;
    }
  }

  /** The node of a name, which is created if necessary. */
  private place(name: string): Node<Item> {
    let node = this.nearest(name);
    const child = node.childFor(name);
    if (child !== undefined) {
      // A slice would keep the whole name in memory.
      const prefix = JSON.parse(JSON.stringify(name.slice(0, sharedLength(child, name)))) as string;
      node.children?.splice(node.children.indexOf(child), 1);
      node = attach(node, prefix, child.inherited);
      node.children = [child];
      node.bytes += child.bytes;
      child.parent = node;
      child.letter = child.prefix.charCodeAt(prefix.length);
    }
    return node.prefix.length === name.length ? node : attach(node, name, node.lost);
  }
}

/** A name as the tree spells it. Each character beyond ASCII becomes three, so that a node has at most 144 children. */
function pathOf(name: string): string {
  if (!/[^\0-\x7f]/.test(name)) return name;
  return name.replace(/[^\0-\x7f]/g, (char) => {
    const code = char.charCodeAt(0);
    return String.fromCharCode(0x80 + (code >> 12), 0x80 + ((code >> 6) & 63), 0x80 + (code & 63));
  });
}

function attach<Item>(parent: Node<Item>, prefix: string, inherited: Gap): Node<Item> {
  const node = new Node(prefix, parent, inherited);
  // Unlike `push`, this reserves no spare room.
  parent.children = parent.children?.concat(node) ?? [node];
  grow(node, NODE_BYTES + prefix.length);
  return node;
}

function grow<Item>(node: Node<Item>, bytes: number): void {
  for (let each: Node<Item> | undefined = node; each !== undefined; each = each.parent) each.bytes += bytes;
}

/** The order of children differs between servers, so it must not break a tie. */
function isLarger<Item>(one: Node<Item>, other: Node<Item>): boolean {
  return one.bytes === other.bytes ? one.letter < other.letter : one.bytes > other.bytes;
}

/** The length of the common beginning of a node's prefix and of a name that has the parent's prefix. */
function sharedLength<Item>({ prefix, parent }: Node<Item>, name: string): number {
  let at = parent?.prefix.length ?? 0;
  while (at < prefix.length && prefix.charCodeAt(at) === name.charCodeAt(at)) at += 1;
  return at;
}

/** The node and all below it, parents first, in an order that is the same on every server. */
function nodesFrom<Item>(top: Node<Item>): Node<Item>[] {
  const nodes = [top];
  for (const { children } of nodes)
    for (const child of children?.sort((a, b) => a.letter - b.letter) ?? []) nodes.push(child);
  return nodes;
}

function merged(one: Gap, other: Gap): Gap {
  if (other[0] <= one[0] && other[1] <= one[1]) return one;
  return [Math.max(one[0], other[0]), Math.max(one[1], other[1])];
}
