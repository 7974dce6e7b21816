import { spawnSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { shellWord } from '../../../src/util/shellWord.js';
import { confinedCommand, confinedEnvironment, unconfined, type Confinement } from './confinement.js';
import { wordsOf } from './template.js';

/** Programs that a start script may call, although the start line does not name them. */
const RUNTIMES = ['python3', 'python', 'java', 'node', 'go', 'ruby'];
/** Variables through which runtimes find libraries. */
const LIBRARY_VARIABLES = [
  ...['PYTHONPATH', 'PYTHONHOME', 'CLASSPATH', 'NODE_PATH'],
  ...['LD_LIBRARY_PATH', 'GEM_HOME', 'GEM_PATH', 'GOPATH'],
];
const PROBE_MS = 30_000;

/** Prints a line for each of its arguments, and for each folder of Python's modules, that its user can use. */
const PROBE = `
usable() { if [ -d "$1" ]; then [ -x "$1" ]; else [ -r "$1" ]; fi && printf '%s\\n' "$1"; }
for word; do
  case $word in
    /*) usable "$word" ;;
    '~/'* | '$HOME/'*) usable "$HOME/\${word#*/}" ;;
    */*) ;;
    *) command -v -- "$word" ;;
  esac
done
python3 -c 'import os, sys; print(*(p for p in sys.path if os.access(p, os.R_OK)), sep="\\n")'`;

/**
 * A warning that lists the programs, files and variables that the grader's user has and a confined server lacks; empty
 * if there are none. The same probe runs as both users.
 */
export function unreachableText(startLines: readonly string[], confinement: Confinement): string {
  if (confinement.user === undefined) return '';
  const named = startLines.flatMap(wordsOf).flatMap((word) => word.split(/[=:]/));
  const words = [...new Set([...named, ...RUNTIMES, tmpdir()])].filter((word) => word !== '');
  const reachable = probe(words, confinement);
  const missing = [
    ...[...probe(words, unconfined)].filter((path) => !reachable.has(path)),
    ...LIBRARY_VARIABLES.filter((name) => (process.env[name] ?? '') !== '').map(
      (name) => `the variable ${name}`,
    ),
  ];
  if (missing.length === 0) return '';
  return (
    `Warning: confined servers run as another user, who cannot reach:\n${missing.map((each) => `  ${each}\n`).join('')}` +
    'Submissions that need these will not start. Install them where every user can read them, such as /opt, and set ' +
    'variables in the start line; or grade with --no-confine.\n'
  );
}

function probe(words: readonly string[], confinement: Confinement): Set<string> {
  const [program, ...args] = confinedCommand(`set -- ${words.map(shellWord).join(' ')}${PROBE}`, confinement);
  const env = confinedEnvironment(confinement, '/nonexistent');
  const { output } = spawnSync(program, args, { cwd: '/', env, encoding: 'utf8', timeout: PROBE_MS });
  return new Set((output[1] ?? '').split('\n').filter((line) => line.startsWith('/')));
}
