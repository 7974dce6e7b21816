// Servers are numbered by their lines in the cluster file, so a number that no member has still needs a line.

/** The domain `invalid` is reserved, and never resolves (RFC 6761). */
const HOST = 'unused.invalid';

/** The address for the line of an unused server number. The ports differ, because a file may not repeat an address. */
export function placeholderFor(id: number): string {
  return `${HOST}:${id + 1}`;
}

export function isPlaceholder({ host }: { readonly host: string }): boolean {
  return host.toLowerCase() === HOST;
}

/** The servers whose lines are not placeholders, or all if there are no others. */
export function withoutPlaceholders<Server extends { readonly host: string }>(
  servers: readonly Server[],
): Server[] {
  return servers.every(isPlaceholder) ? [...servers] : servers.filter((server) => !isPlaceholder(server));
}
