import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The promises to programs and data: lines of text by heading. */
export type Contract = ReadonlyMap<string, readonly string[]>;

export const contractFile = join(import.meta.dirname, 'contract.txt');

const INTRODUCTION = `What programs and data can rely on, line by line. docs/reference/guarantees.md says what it means.

Made from the product by \`npm run contract\`, which removes a line only if accepted.txt lists it. \`npm test\` compares.
`;

export function parseContract(text: string): Contract {
  const [, ...parts] = text.split(/^## /m);
  return new Map(
    parts.map((part) => {
      const [heading = '', ...lines] = part.split('\n').filter((line) => line !== '');
      return [heading, lines];
    }),
  );
}

export function formatContract(contract: Contract): string {
  const sections = [...contract].map(
    ([heading, lines]) => `\n## ${heading}\n\n${[...new Set(lines)].sort().join('\n')}\n`,
  );
  return INTRODUCTION + sections.join('');
}

/** The lines that a contract has and another one lacks. */
export function linesOnlyIn(contract: Contract, other: Contract): string[] {
  return [...contract].flatMap(([heading, lines]) => {
    const known = new Set(other.get(heading));
    return lines.filter((line) => !known.has(line));
  });
}

/** The lines that the product no longer keeps, although their change is not accepted. */
export function brokenLines(
  contract: Contract,
  product: Contract,
  accepted = readFileSync(join(import.meta.dirname, 'accepted.txt'), 'utf8'),
): string[] {
  const listed = new Set(accepted.split('\n'));
  return linesOnlyIn(contract, product).filter((line) => !listed.has(line));
}

/** The message about lines that the product no longer keeps. */
export function brokenText(lines: readonly string[]): string {
  return `Users rely on these lines of test/contract/contract.txt, and the product no longer keeps them:

${lines.map((line) => `    ${line}\n`).join('')}
If users gain by the change, give its upgrade step in CHANGELOG.md, add each of these lines to
test/contract/accepted.txt, and run \`npm run contract\`.
`;
}
