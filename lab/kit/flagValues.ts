import { type CommanderError, InvalidArgumentError } from 'commander';

/** For `exitOverride`: the message is printed, and bad usage ends the program with 2, as everywhere in this project. */
export function exitOnBadUsage({ exitCode }: CommanderError): never {
  process.exit(exitCode === 0 ? 0 : 2);
}

/** Parses a flag value that must be a non-negative integer. @throws InvalidArgumentError */
export function wholeNumber(text: string): number {
  const number = Number(text);
  if (!Number.isSafeInteger(number) || number < 0) throw new InvalidArgumentError('Write a whole number.');
  return number;
}

/** Parses a list of whole numbers, separated by commas. @throws InvalidArgumentError */
export function wholeNumbers(text: string): number[] {
  return text.split(',').map(wholeNumber);
}

/** @throws InvalidArgumentError */
export function positive(text: string): number {
  if (wholeNumber(text) === 0) throw new InvalidArgumentError('Write a number above 0.');
  return Number(text);
}
