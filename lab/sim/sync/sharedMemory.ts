import {
  type AsideBlock,
  type AsideBlocks,
  MemoryBlockStore,
} from '../../../src/server/blocks/blockStore.js';

/** One store for all servers, as an object store is, in memory. */
export class SharedMemory extends MemoryBlockStore {
  readonly aside: AsideBlocks;
  private readonly setAside = new Map<string, AsideBlock & { readonly content: Uint8Array }>();

  constructor(now: () => number) {
    super({}, now);
    const { setAside } = this;
    const nameOf = ({ hash, collection }: Pick<AsideBlock, 'hash' | 'collection'>): string =>
      `${hash}-${collection}`;
    this.aside = {
      copyOut: async (hash, collection) => {
        const content = await super.get(hash);
        if (content === undefined) return false;
        const block = { hash, collection, content, bytes: content.length, since: now() };
        setAside.set(nameOf(block), block);
        return true;
      },
      copyBack: async (block) => {
        const content = setAside.get(nameOf(block))?.content;
        if (content !== undefined) await super.put(content, block.hash);
      },
      remove: (block) => {
        setAside.delete(nameOf(block));
        return Promise.resolve();
      },
      async *list() {
        for (const block of setAside.values()) yield await Promise.resolve(block);
      },
    };
  }

  get asideBlocks(): number {
    return this.setAside.size;
  }

  override async get(hash: string): Promise<Uint8Array | undefined> {
    return (await super.get(hash)) ?? this.asideOf(hash)?.content;
  }

  isAside(hash: string): boolean {
    return this.asideOf(hash) !== undefined;
  }

  private asideOf(hash: string): { readonly content: Uint8Array } | undefined {
    return [...this.setAside.values()].find((block) => block.hash === hash);
  }
}
