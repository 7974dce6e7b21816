import { isUtf8 } from 'node:buffer';
import { readdirSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { UsageError } from '../../flags.js';
import { isLitter, within } from '../subject/submissionFolder.js';
import { studentsIn, type Student } from './students.js';

const ARCHIVE = /\.(?:zip|tar|tgz|tar\.\w+|7z|rar)$/i;

/** A folder of a course. */
export interface CourseFolder {
  readonly name: string;
  /** Its name need not be UTF-8. */
  readonly folder: Buffer;
  /** Undefined unless the course is an export of Gradescope that names this folder. */
  readonly students?: readonly Student[] | undefined;
}

export interface Course {
  /** In natural order: group2 before group10. */
  readonly submissions: readonly CourseFolder[];
  /** The names of archives that have no folder beside them: they were never unpacked. */
  readonly archives: readonly string[];
}

/**
 * Every subfolder, or link to a folder, except hidden ones and the results folder.
 *
 * @throws UsageError when there is none, or when Gradescope's metadata cannot be read
 */
export function courseIn(folder: string, out: string): Course {
  const entries = namesIn(folder)
    // Latin-1 keeps different names apart, whichever encoding the archive had.
    .map((bytes) => ({
      name: bytes.toString(isUtf8(bytes) ? 'utf8' : 'latin1'),
      folder: within(Buffer.from(folder), bytes),
    }))
    .filter(({ name }) => !name.startsWith('.') && !isLitter(name) && resolve(folder, name) !== out)
    .sort((one, other) => one.name.localeCompare(other.name, 'en', { numeric: true }));
  const students = studentsIn(folder);
  const submissions = entries
    .filter((entry) => mayBeFolder(entry.folder))
    .map((entry) => ({ ...entry, students: students.get(entry.name) }));
  const archives = entries
    .map(({ name }) => name)
    .filter((file) => ARCHIVE.test(file))
    .filter((file) => !submissions.some(({ name }) => name === file || name === file.replace(ARCHIVE, '')));
  if (submissions.length > 0) return { submissions, archives };
  const advice = archives.length === 0 ? '' : ': unpack each archive into a folder of its own';
  throw new UsageError(`--submissions: there is no folder in ${folder}${advice}`);
}

function namesIn(folder: string): Buffer[] {
  try {
    return readdirSync(folder, 'buffer');
  } catch (error) {
    throw new UsageError(`--submissions: ${error instanceof Error ? error.message : String(error)}`);
  }
}

/** A dangling link gets a row with the reason, so that no group is silently missed. */
function mayBeFolder(path: Buffer): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    return true;
  }
}
