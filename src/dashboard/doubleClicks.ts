/**
 * Ignores the second click of a double click if the first has put another button under the pointer, such as a
 * confirmation or the next step. A button that stays the same can still be pressed in quick succession.
 */
export function guardAgainstDoubleClicks(): void {
  let pressed: string | null | undefined;
  const onClick = (event: MouseEvent): void => {
    const label = event.target instanceof Element ? event.target.closest('button')?.textContent : undefined;
    if (event.detail <= 1 || label === undefined || label === pressed) pressed = label;
    else {
      event.preventDefault();
      event.stopPropagation();
    }
  };
  addEventListener('click', onClick, { capture: true });
}
