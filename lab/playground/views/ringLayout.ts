import { isPhone } from './controls.js';

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** How far a server's label extends from its centre on a phone, before scaling. */
const LABELS_REACH = 112;

interface RingLayout {
  readonly width: number;
  readonly height: number;
  readonly centre: Point;
  readonly radius: Point;
  /** The size of a server: many servers get less room each. */
  readonly scale: number;
}

/** The geometry of the ring: a circle, or on a phone a wide ellipse, whose letters come out larger. */
export function layoutOf(count: number): RingLayout {
  // With an odd number of servers, none is at the very bottom.
  const lowest = Math.cos(((count % 2) * Math.PI) / count);
  if (!isPhone.value) {
    const centre = { x: 300, y: count === 1 ? 300 : 290 + 106 * (1 - lowest) };
    const scale = count <= 3 ? 1.2 : Math.min(1, 5.8 / count);
    return { width: 600, height: 600, centre, radius: { x: 212, y: 212 }, scale };
  }
  const height = count <= 5 ? 344 : 540;
  const scale = count <= 3 ? 0.85 : Math.min(0.7, 6 / count);
  const bottom = LABELS_REACH * scale;
  const top = isTopLabelAside(count) || count === 1 ? 64 : bottom;
  const y = count === 1 ? 0 : (height - top - bottom) / (1 + lowest);
  return { width: 520, height, centre: { x: 260, y: top + y }, radius: { x: 180, y }, scale };
}

function isTopLabelAside(count: number): boolean {
  return count > 1 && count < (isPhone.value ? 4 : 8);
}

/** The position of a row of a server's label, relative to the server: outside the ring, where no message passes. */
export function labelPlaceOf(id: number, count: number, row: number): Point & { readonly isAside: boolean } {
  const offset = row * (isPhone.value ? 22 : 19);
  if (id === 0 && isTopLabelAside(count)) return { x: 70, y: offset - 14, isAside: true };
  const isAbove = count > 1 && Math.min(id, count - id) <= count / 4;
  if (!isAbove) return { x: 0, y: 80 + offset, isAside: false };
  const outwards = id === 0 || isPhone.value ? 0 : Math.sign(count / 2 - id);
  return { x: 20 * outwards, y: -76 - offset, isAside: false };
}

export function placeOf(id: number, count: number): Point {
  const { centre, radius } = layoutOf(count);
  if (count === 1) return centre;
  const angle = (2 * Math.PI * id) / count - Math.PI / 2;
  return { x: centre.x + radius.x * Math.cos(angle), y: centre.y + radius.y * Math.sin(angle) };
}
