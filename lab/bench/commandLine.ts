import { Command, Option } from 'commander';
import type { Benchmark } from './benchmark.js';
import { benchmarks, DEFAULT_BENCHMARK } from './benchmarks.js';
import { type FlagName, type Flags, optionOf } from './flags.js';

/** A case with all its settings. */
export interface Run {
  readonly name: string;
  readonly benchmark: Benchmark;
  readonly settings: Partial<Flags>;
}

/** The runs that these arguments ask for. @throws CommanderError after printing the help, or what is wrong */
export function parseRuns(args: readonly string[], writeErr?: (text: string) => void): Run[] {
  const program = new Command('bench')
    .usage('[CASE] [flags]')
    .description(`measures clusters that it starts on this machine; the default case is ${DEFAULT_BENCHMARK}`)
    .option('--smoke', 'run every case that needs no further program, or only CASE, at a tiny size')
    .addOption(
      new Option(
        '--programs',
        'like --smoke, for the cases that need other programs, which it installs',
      ).implies({ smoke: true }),
    )
    .helpCommand(false)
    .showHelpAfterError('"npm run bench -- --help" lists the cases, and "CASE --help" the flags of one.')
    .configureOutput(writeErr === undefined ? {} : { writeErr })
    .exitOverride();
  let runs: Run[] = [];
  for (const [name, benchmark] of Object.entries(benchmarks)) {
    const command = program
      .command(name, { isDefault: name === DEFAULT_BENCHMARK })
      .description(benchmark.about);
    const flags = [...(Object.keys(benchmark.defaults) as FlagName[]), ...(benchmark.optional ?? [])];
    for (const flag of flags) command.addOption(optionOf(flag, benchmark.defaults[flag]));
    command.action((settings: Partial<Flags>) => {
      const { smoke = false, programs = false } = program.opts<{ smoke?: boolean; programs?: boolean }>();
      if (smoke && flags.some((flag) => command.getOptionValueSource(flag) === 'cli'))
        command.error('error: --smoke takes no flags of a case');
      const isNamed = program.args[0] === name;
      runs = smoke
        ? smokeRuns(programs).filter((run) => !isNamed || run.name === name)
        : [{ name, benchmark, settings }];
      if (runs.length === 0)
        command.error(`error: ${name} runs only ${programs ? 'without' : 'with'} --programs`);
    });
  }
  program.parse(args, { from: 'user' });
  return runs;
}

function smokeRuns(withPrograms: boolean): Run[] {
  return Object.entries(benchmarks)
    .flatMap(([name, benchmark]) =>
      benchmark.smoke.map((changes) => ({
        name,
        benchmark,
        settings: { ...benchmark.defaults, ...changes },
      })),
    )
    .filter(({ benchmark, settings }) => (benchmark.needs?.(settings) ?? []).length > 0 === withPrograms);
}
