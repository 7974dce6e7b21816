import type { RefObject } from 'preact';
import { useEffect, useRef } from 'preact/hooks';

/**
 * While the pointer is over the element, scrolls the page to compensate for changes of height above the element.
 * Browsers do not do this while the page is scrolled to its top.
 */
export function useSteadyUnderPointer(): RefObject<HTMLElement | null> {
  const ref = useRef<HTMLElement>(null);
  useEffect(() => {
    const element = ref.current;
    if (!element?.parentElement) return undefined;
    let top = element.getBoundingClientRect().top;
    const remember = (): void => {
      top = element.getBoundingClientRect().top;
    };
    const observer = new ResizeObserver(() => {
      if (element.matches(':hover')) scrollBy(0, element.getBoundingClientRect().top - top);
      remember();
    });
    observer.observe(element.parentElement);
    addEventListener('scroll', remember);
    return () => {
      observer.disconnect();
      removeEventListener('scroll', remember);
    };
  }, []);
  return ref;
}
