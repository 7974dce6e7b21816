// Runs scripts and the modules `*_cases.py` with the Python package of this tree.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Program } from '../../lab/cluster/program.js';
import { PYTHON_ENV } from '../../lab/cluster/python.js';

export function python(script: string, cluster = '', ...args: readonly string[]): Program {
  const prelude = `
import io, os, sys, threading, time, surfstore
def failure(call, *args, **options):
    try:
        call(*args, **options)
    except Exception as error:
        return error
`;
  // Without the installed packages, an import beyond the standard library fails.
  const flags = script.includes('library_cases') ? [] : ['-S'];
  return new Program(['python3', ...flags, '-u', '-c', prelude + script, ...args], {
    env: { ...PYTHON_ENV, SURFSTORE_CLUSTER: cluster },
  });
}

/**
 * Makes a test of each function `test_*` of a module in this folder. An unexpected warning is a failure.
 * @param constants numbers that replace those of the module before a test runs
 */
export function addCases(
  module: string,
  cluster = (): string => '',
  constants: Record<string, number> = {},
): void {
  const source = readFileSync(join(import.meta.dirname, `${module}.py`), 'utf8');
  for (const [, name = ''] of source.matchAll(/^(?:async )?def test_(\w+)/gm))
    it(name.replaceAll('_', ' '), async () => {
      const script = `
sys.path.append(sys.argv[1])
import warnings, ${module}
vars(${module}).update(${JSON.stringify(constants)})
warnings.simplefilter("error", UserWarning)
if coroutine := ${module}.test_${name}():
    import asyncio
    asyncio.run(coroutine)`;
      await python(script, cluster(), import.meta.dirname).output();
    });
}
