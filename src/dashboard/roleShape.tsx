import type { JSX } from 'preact';

/** `down`: a server that takes no part, for whatever reason. */
type Shape = 'follower' | 'preCandidate' | 'candidate' | 'leader' | 'down';

/** A hexagon with a corner at the top. */
const corners = Array.from({ length: 6 }, (_, corner) => (corner * Math.PI) / 3 - Math.PI / 2);

/**
 * The outline of a server, centred on the origin, for both the dashboard and the Raft page. The shape identifies the
 * role without relying on colour. The style sheet adds dashes for a pre-candidate and for a server that is down.
 */
export function RoleShape(props: {
  readonly shape: Shape;
  readonly size: number;
  readonly class: string;
}): JSX.Element {
  const { shape, size, class: name } = props;
  switch (shape) {
    case 'leader': {
      const points = corners.map((angle) =>
        [Math.cos(angle), Math.sin(angle)].map((part) => round(1.1 * size * part)),
      );
      return <polygon class={name} points={points.join(' ')} />;
    }
    case 'candidate':
    case 'preCandidate': {
      const half = round(0.9 * size);
      return (
        <rect class={name} x={-half} y={-half} width={2 * half} height={2 * half} rx={round(size / 5.5)} />
      );
    }
    case 'follower':
    case 'down':
      return <circle class={name} r={size} />;
  }
}

/** Drawn on top of a leader's shape. */
export function Crown({ size }: { readonly size: number }): JSX.Element {
  return (
    <path
      class="crown"
      transform={`scale(${round(size / 38)})`}
      d="M-15 -45L-18 -64L-8 -56L0 -67L8 -56L18 -64L15 -45Z"
    />
  );
}

function round(value: number): number {
  return Math.round(value * 100) / 100;
}
