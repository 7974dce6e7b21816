interface Link<Item> {
  readonly item: Item;
  previous: Link<Item> | undefined;
  next: Link<Item> | undefined;
}

/** A queue that any item can leave in constant time. */
export class LinkedList<Item> {
  private head: Link<Item> | undefined;
  private tail: Link<Item> | undefined;

  get first(): Item | undefined {
    return this.head?.item;
  }

  /** @returns a function that removes the item, to be called once */
  push(item: Item): () => void {
    const link: Link<Item> = { item, previous: this.tail, next: undefined };
    if (this.tail === undefined) this.head = link;
    else this.tail.next = link;
    this.tail = link;
    return () => {
      const { previous, next } = link;
      if (previous === undefined) this.head = next;
      else previous.next = next;
      if (next === undefined) this.tail = previous;
      else next.previous = previous;
    };
  }

  *[Symbol.iterator](): Iterator<Item> {
    for (let link = this.head; link !== undefined; link = link.next) yield link.item;
  }
}
