/** The text, quoted as one shell word. zsh replaces an unquoted `=name` with the path of that command. */
export function shellWord(word: string): string {
  return /^(?!=)[\w./:=,@%+-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
