import { Command, type Option } from 'commander';

// Prints every way to call a program, as a JSON list of lines: commands, arguments, flags, defaults, and the words that
// a flag takes. Each program is loaded as it is, but its command line is described instead of parsed. The programs end
// the process, and change much else in it, so this runs in a process of its own.

/** Their defaults depend on the memory of the machine. */
const OF_THE_MACHINE: readonly string[] = ['--state-bytes-max'];

const lines: string[] = [];

function addCommand(command: Command, parents = ''): void {
  const path = `${parents}${command.name()}`;
  if (command.commands.length === 0) addUsages(command, path);
  for (const option of command.options) addFlag(option, path);
  for (const sub of command.commands) addCommand(sub, `${path} `);
}

/** A line for each number of arguments: one more that may be left out is one more line, and changes none. */
function addUsages({ registeredArguments, options }: Command, path: string): void {
  const flags = options.filter(({ mandatory }) => mandatory).map((option) => ` ${option.flags}`);
  const words = registeredArguments.map((argument) => {
    const word = `${argument.name()}${argument.variadic ? '...' : ''}`;
    return argument.required ? ` <${word}>` : ` [${word}]${defaultText(argument.defaultValue)}`;
  });
  const least = registeredArguments.filter(({ required }) => required).length;
  for (let count = least; count <= words.length; count += 1)
    lines.push([path, ...flags, ...words.slice(0, count)].join(''));
}

function addFlag({ flags, negate, defaultValue, argChoices, envVar }: Option, path: string): void {
  // The short form first, then the name, then the value.
  const [, short, name = '', value = ''] = /^(-\w, )?(\S+)(.*)$/.exec(flags) ?? [];
  if (short !== undefined) lines.push(`${path} ${short.slice(0, 2)} is ${name}`);
  const line = `${path} ${name}${value}`;
  const byDefault: unknown = defaultValue;
  // The default of --no-shrink is the opposite of what the flag says.
  if (negate) lines.push(line);
  else if (OF_THE_MACHINE.includes(name)) lines.push(`${line}, by default what this machine has room for`);
  // The simulator draws from a list that grows.
  else if (Array.isArray(byDefault))
    lines.push(line, ...byDefault.map((item) => `${line}, by default also ${JSON.stringify(item)}`));
  else lines.push(`${line}${defaultText(byDefault)}`);
  for (const choice of argChoices ?? []) lines.push(`${path} ${name} ${choice}`);
  if (envVar !== undefined) lines.push(`${path} ${name} is ${envVar} in the environment`);
}

function defaultText(value: unknown): string {
  return value === undefined ? '' : `, by default ${JSON.stringify(value)}`;
}

/** Ends a program that has been described. */
class DescriptionComplete extends Error {}

Command.prototype.parse = Command.prototype.parseAsync = function (this: Command): never {
  addCommand(this);
  throw new DescriptionComplete();
};

const write = process.stdout.write.bind(process.stdout);
const exit = process.exit.bind(process);
// A program's message about its end is not part of the description.
process.stdout.write = process.stderr.write = () => true;
process.exit = () => undefined as never;
process.argv.splice(2, Infinity, 'anything');

const { runProgram } = await import('../../src/cli/program.js');
await runProgram();
for (const main of ['../../chaos/main.js', '../../chaos/grade/main.js', '../../lab/sim/main.js'])
  await import(main).catch((error: unknown) => {
    if (!(error instanceof DescriptionComplete)) throw error;
  });

write(JSON.stringify(lines), () => exit(0));
