import type { JSX } from 'preact';

/**
 * Text that the browser may translate. A translator replaces text nodes, and Preact would keep updating the detached
 * originals, so the page would say "healthy" forever. The pages therefore disable translation as a whole, and enable it
 * only in this component, which creates a new element for each new text.
 */
export function Prose({ text }: { readonly text: string }): JSX.Element {
  return (
    <span key={text} translate>
      {text}
    </span>
  );
}
