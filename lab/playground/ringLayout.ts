import { isPhone } from './controls.js';

export interface Point {
  readonly x: number;
  readonly y: number;
}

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
  const height = count <= 3 ? 340 : count <= 5 ? 400 : 540;
  const y = count === 1 ? 0 : (height - 152) / (1 + lowest);
  const scale = Math.min(0.85, 6 / count);
  return { width: 520, height, centre: { x: 260, y: 64 + y }, radius: { x: 180, y }, scale };
}

export function placeOf(id: number, count: number): Point {
  const { centre, radius } = layoutOf(count);
  if (count === 1) return centre;
  const angle = (2 * Math.PI * id) / count - Math.PI / 2;
  return { x: centre.x + radius.x * Math.cos(angle), y: centre.y + radius.y * Math.sin(angle) };
}
