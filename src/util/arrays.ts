/** Like `list.push(...items)`, which overflows the stack at about 120,000 items. */
export function pushAll<Item>(list: Item[], items: Iterable<Item>): void {
  for (const item of items) list.push(item);
}
