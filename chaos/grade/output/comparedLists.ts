/** The number of list items that are shown, starting at the first difference. */
const ITEMS_SHOWN = 2;

/**
 * The lists of the servers below each other, cut to the place where they first differ, and a line that points at it. Nothing
 * when they are equal.
 */
export function comparedLists(
  lists: readonly (readonly unknown[])[],
  servers: readonly { readonly id: number }[],
): string[] {
  const texts = lists.map((list) => list.map((item) => JSON.stringify(item)));
  const [first = []] = texts;
  const longest = Math.max(0, ...texts.map(({ length }) => length));
  let at = 0;
  while (at < longest && texts.every((items) => items[at] === first[at])) at += 1;
  if (at === longest) return [];
  const starts = texts.map(
    (_items, place) => `server ${servers[place]?.id ?? place}: [${at > 0 ? '…, ' : ''}`,
  );
  const lines = texts.map((items, place) => {
    const shown = [...items.slice(at, at + ITEMS_SHOWN), ...(items.length > at + ITEMS_SHOWN ? ['…'] : [])];
    return `${starts[place] ?? ''}${shown.join(', ')}]`.replace(/, \]$/, ']');
  });
  return [...lines, `${' '.repeat(starts[0]?.length ?? 0)}^ first difference: item ${at + 1}`];
}
