import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { overviewCsv } from '../../chaos/grade/course/overviewCsv.js';
import { sampleGrade } from '../chaos/grade/support/sample.js';
import type { Place } from './place.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';

/** The output of commands that programs read, and the files that a synced folder gets. */
export async function outputLines({
  cluster,
  folder,
}: Place): Promise<{ readonly outputs: string[]; readonly files: string[] }> {
  const config = cluster.configFile;
  const home = join(folder, 'home');
  const notes = join(folder, 'notes');
  const copy = join(folder, 'copy');
  for (const path of [home, notes, copy]) mkdirSync(path);
  writeFileSync(join(notes, 'today.txt'), 'milk');
  const run = async (...args: readonly string[]): Promise<{ line: string; stdout: string }> => {
    const program = callSurfstore(args, { env: { XDG_STATE_HOME: home } });
    const code = await program.closed;
    const words = args.map((word) =>
      word.replace(config, 'CONFIG').replace(notes, 'FOLDER').replace(copy, 'FOLDER'),
    );
    return { line: `surfstore ${words.join(' ')} ends with ${code}`, stdout: program.stdout.trim() };
  };
  /** With all that it prints. */
  const printed = async (...args: readonly string[]): Promise<string[]> => {
    const { line, stdout } = await run(...args);
    return [stdout === '' ? line : `${line} and prints ${stdout.split('\n').join(' | ')}`];
  };
  /** With the members of the JSON that it prints. */
  const members = async (...args: readonly string[]): Promise<string[]> => {
    const { line, stdout } = await run(...args);
    const paths = stdout.split('\n').flatMap((text) => membersOf(JSON.parse(text)));
    return [line, ...[...new Set(paths)].map((path) => `${line.replace(/ ends .*/, '')} prints ${path}`)];
  };
  const groups = [
    await members('sync', config, notes, '4096', '--flat', '--json'),
    await members('sync', config, copy, '4096', '--json'),
    await printed('update', config, 'a.txt', '1', 'beef', 'cafe'),
    ...(await Promise.all([
      printed('update', config, 'a.txt', '1', 'beef'),
      printed('get', config, 'a.txt'),
      printed('get', config, 'none'),
    ])),
    ...(await Promise.all([
      printed('version', config, 'a.txt'),
      printed('kv', 'put', config, 'pets', 'cat', 'dog'),
      members('files', config, '-o', 'json'),
    ])),
    ...(await Promise.all([
      printed('kv', 'get', config, 'pets'),
      printed('kv', 'get', config, 'none'),
      members('status', config, '-o', 'json'),
    ])),
    ...(await Promise.all([
      printed('get', config),
      printed('status', join(notes, 'no-config')),
      members('blocks', 'stat', config, '-o', 'json'),
    ])),
  ];
  const ready = (await cluster.process(0).firstLine()).replace(
    /^surfstore \S+(.*):\d+$/,
    'surfstore VERSION$1:PORT',
  );
  return {
    outputs: [`surfstore server CONFIG 0 prints ${ready}`, ...groups.flat(), ...overviewLines()],
    files: folderLines(notes),
  };
}

/** The columns of the grader's overview. Those of assertions are pinned by name, so that assertions can be added. */
function overviewLines(): string[] {
  const grades = ['007', '=1+1'].map((name) => sampleGrade(name));
  const [head = [], ...rows] = overviewCsv(grades)
    .trimEnd()
    .split('\n')
    .map((line) => line.split(','));
  const fixed = head.indexOf('seconds') + 1;
  return [
    `overview.csv of grade begins with the bytes ${encodeURI(head.slice(0, fixed).join())}`,
    ...head.slice(fixed).map((column) => `overview.csv of grade has the column ${column}`),
    ...rows.map((cells) => `overview.csv of grade has rows such as ${cells.slice(0, fixed + 1).join()}`),
  ];
}

function folderLines(folder: string): string[] {
  const index = readFileSync(join(folder, 'index.txt'), 'utf8').trim();
  const [header = ''] = readFileSync(join(folder, '.surfstore', 'base'), 'utf8').split('\n');
  const { format } = JSON.parse(header) as { readonly format: number };
  return [
    `index.txt of a synced folder has lines such as ${index}`,
    `.surfstore/base of a synced folder is of format ${format}`,
    ...readdirSync(join(folder, '.surfstore')).map((name) => `.surfstore/${name} is in a synced folder`),
  ];
}

/**
 * The paths of all members of a JSON value, such as `[].peers[].id`; types are left out, since some members may be
 * null.
 */
export function membersOf(value: unknown): string[] {
  if (value instanceof Map) return membersOf(Object.fromEntries(value));
  if (Array.isArray(value) && value.length === 0) return ['[]'];
  if (Array.isArray(value))
    return [...new Set(value.flatMap((item) => membersOf(item)))].map((path) => `[]${path}`);
  if (typeof value !== 'object' || value === null) return [''];
  return Object.entries(value).flatMap(([name, member]) =>
    membersOf(member).map((path) => `.${name}${path}`),
  );
}
