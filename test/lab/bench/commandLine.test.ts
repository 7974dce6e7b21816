import { expect } from 'chai';
import { benchmarks } from '../../../lab/bench/benchmarks.js';
import { parseRuns, type Run } from '../../../lab/bench/commandLine.js';

function parse(line: string): Run[] {
  return parseRuns(line.split(' ').filter(Boolean), () => undefined);
}

function namesOf(line: string): string[] {
  return parse(line).map(({ name }) => name);
}

describe('the command line of the benchmark', () => {
  it('measures the throughput if no case is named', () => {
    expect(namesOf('')).to.deep.equal(['throughput']);
    expect(parse('--rounds 2 --clients 1,64 --secure')[0]?.settings).to.deep.include({
      rounds: 2,
      clients: [1, 64],
      secure: true,
      seconds: 3,
    });
  });

  it('gives each case its own defaults, and turns off a switch with --no-', () => {
    expect(parse('etcd')[0]?.settings).to.include({ seconds: 1, secure: true });
    expect(parse('etcd --no-secure')[0]?.settings).to.include({ secure: false, allAddresses: true });
  });

  it('has every case in a smoke run, and other programs only with --programs', () => {
    for (const { name, benchmark, settings } of parse('--smoke'))
      expect(benchmark.needs?.(settings) ?? [], name).to.deep.equal([]);
    const names = new Set([...namesOf('--smoke'), ...namesOf('--smoke --programs')]);
    expect([...names]).to.have.members(Object.keys(benchmarks));
    expect(namesOf('soak --smoke')).to.deep.equal(['soak']);
  });

  for (const { line, problem } of [
    { line: 'sook', problem: 'too many arguments' },
    { line: 'soak --secure', problem: 'unknown option' },
    { line: '--rounds 0', problem: 'above 0' },
    { line: '--seconds soon', problem: 'above 0' },
    { line: '--smoke --rounds 2', problem: 'takes no flags' },
    { line: 'etcd --smoke', problem: 'only with --programs' },
  ])
    it(`refuses "${line}"`, () => {
      expect(() => parse(line)).to.throw(problem);
    });
});
