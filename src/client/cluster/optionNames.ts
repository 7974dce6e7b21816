/** Refuses a member that would be ignored. Values are never shown, because they may be secret. @throws TypeError */
export function requireKnownOptions(options: object, known: readonly string[]): void {
  const name = Object.keys(options).find((each) => !known.includes(each));
  if (name !== undefined)
    throw new TypeError(`there is no option ${JSON.stringify(name)}; the options are ${known.join(', ')}`);
}

/** @throws TypeError */
export function requireArgumentCount(caller: string, args: readonly unknown[], count: number): void {
  if (args.slice(count).some((each) => each !== undefined))
    throw new TypeError(
      `${caller} takes no argument after argument ${count}; put all options into one object`,
    );
}
