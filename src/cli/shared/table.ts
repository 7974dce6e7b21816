import { styleText } from 'node:util';
import stringWidth from 'string-width';

/** Whether the output is a terminal that wants colours (https://no-color.org). */
export function wantsColour(stream: NodeJS.WriteStream = process.stdout): boolean {
  return stream.isTTY && (process.env['NO_COLOR'] ?? '') === '' && process.env['TERM'] !== 'dumb';
}

type Style = 'green' | 'red' | 'yellow' | 'gray' | 'bold' | 'dim';

/** The text in a colour, or as it is where colours are not wanted. */
export function coloured(style: Style, text: string): string {
  // Colour support was decided above, so `styleText` must not check the stream again.
  return wantsColour() ? styleText(style, text, { validateStream: false }) : text;
}

/** Rows under a heading, in columns. Cells may have several lines. */
export function table(heading: readonly string[], rows: readonly (readonly string[])[]): string {
  const cells = [heading.map((text) => coloured('bold', text)), ...rows.flatMap(linesOf)].map((line) =>
    line.map((text) => ({ text, width: stringWidth(text) })),
  );
  const widths = heading.map((_name, column) =>
    cells.reduce((widest, line) => Math.max(widest, line[column]?.width ?? 0), 0),
  );
  const border = (left: string, between: string, right: string): string =>
    left + widths.map((width) => '─'.repeat(width + 2)).join(between) + right;
  const drawn = cells.map(
    (line) => `│ ${widths.map((width, column) => padded(line[column], width)).join(' │ ')} │`,
  );
  return [border('┌', '┬', '┐'), ...drawn, border('└', '┴', '┘')].join('\n');
}

/** A row as lines of cells that have one line each. */
function linesOf(row: readonly string[]): string[][] {
  const columns = row.map((text) => text.split('\n'));
  const height = columns.reduce((most, { length }) => Math.max(most, length), 0);
  return Array.from({ length: height }, (_line, at) => columns.map((column) => column[at] ?? ''));
}

function padded(cell = { text: '', width: 0 }, width: number): string {
  return cell.text + ' '.repeat(width - cell.width);
}
