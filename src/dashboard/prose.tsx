import type { JSX } from 'preact';

/**
 * Words that the browser may translate. A translator replaces the nodes of a text, and Preact would go on writing into
 * the old ones: the page would say "healthy" for ever. So the pages forbid translation as a whole, and allow it here,
 * where each new text gets a new element.
 */
export function Prose({ text }: { readonly text: string }): JSX.Element {
  return (
    <span key={text} translate>
      {text}
    </span>
  );
}
