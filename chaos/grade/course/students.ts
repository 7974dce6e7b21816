import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { UsageError } from '../../flags.js';
import { readInputFile } from '../inputFile.js';
import type { GradeResult } from '../result.js';

/** The file that Gradescope's export has beside the folders, whose own names are only numbers. */
const METADATA = 'submission_metadata.yml';

export interface Student {
  readonly name: string;
  readonly id: string;
  readonly email: string;
}

/** A result, and who has handed it in, if that is known. */
export interface CourseResult extends GradeResult {
  readonly students?: readonly Student[] | undefined;
}

/**
 * The students of each submission, by the name of its folder; empty unless the folder is an export of Gradescope.
 *
 * @throws UsageError when the metadata cannot be read
 */
export function studentsIn(folder: string): ReadonlyMap<string, readonly Student[]> {
  const file = join(folder, METADATA);
  if (!existsSync(file)) return new Map();
  const metadata = parseMetadata(readInputFile(file, "Gradescope's metadata"));
  const refusal = (problem: string): UsageError =>
    new UsageError(`${file} ${problem}: export the submissions again, or remove the file`);
  if (!(metadata instanceof Map)) throw refusal('is not the YAML file of an export of Gradescope');
  return new Map(
    [...(metadata as Map<unknown, unknown>)].map(([name, submission]) => {
      const submitters = fieldOf(submission, 'submitters');
      if (!Array.isArray(submitters)) throw refusal(`has no list of submitters for ${JSON.stringify(name)}`);
      return [String(name), submitters.map(studentOf)];
    }),
  );
}

/** The students' names, or else that of the folder. */
export function titleOf({ name, students = [] }: Pick<CourseResult, 'name' | 'students'>): string {
  const names = students.map((student) => student.name || student.email).filter((text) => text !== '');
  return names.length === 0 ? name : names.join(', ');
}

/**
 * Every value stays text, so that a student number keeps its leading zeros. Ruby writes an alias for each repeated object,
 * so their number grows with the class.
 */
function parseMetadata(text: string): unknown {
  try {
    return parse(text, {
      schema: 'failsafe',
      mapAsMap: true,
      uniqueKeys: false,
      maxAliasCount: -1,
      logLevel: 'error',
    });
  } catch {
    return undefined;
  }
}

function studentOf(submitter: unknown): Student {
  const textOf = (key: string): string => {
    const value = fieldOf(submitter, key);
    return typeof value === 'string' ? value : '';
  };
  return { name: textOf('name'), id: textOf('sid'), email: textOf('email') };
}

/** Ruby writes a colon before each key. */
function fieldOf(record: unknown, key: string): unknown {
  return record instanceof Map ? record.get(`:${key}`) : undefined;
}
