/** Keeps both ends, since what follows a long argument or quotation matters as much as what precedes it. */
export function shortened(text: string, charsMax: number): string {
  return text.length <= charsMax ? text : `${text.slice(0, charsMax / 2)} … ${text.slice(-charsMax / 2)}`;
}
