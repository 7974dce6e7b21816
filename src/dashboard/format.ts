/** `12,345`. */
export function whole(value: number): string {
  return Math.round(value).toLocaleString('en-US');
}

/** A rate with the digits that matter: `0`, `3.4`, `120`. */
export function rate(value: number | null | undefined): string {
  if (value === null || value === undefined) return '–';
  if (value === 0) return '0';
  return value < 9.95 ? value.toFixed(1) : whole(value);
}

/** `14:03:27`, in the reader's time zone and locale. */
export function clockTime(atMs: number): string {
  return new Date(atMs).toLocaleTimeString([], { hour: '2-digit', minute: '2-digit', second: '2-digit' });
}

/** `3.25 s` */
export function seconds(ms: number, digits = 2): string {
  return `${(ms / 1000).toFixed(digits)} s`;
}

/** A lease id as etcdctl prints it. */
export function hexLease(id: string): string {
  return BigInt(id).toString(16).padStart(16, '0');
}
