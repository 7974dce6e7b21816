// Commands for the content of one file: put, cat and rm.
import { fstatSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { devNull } from 'node:os';
import { basename } from 'node:path';
import { InvalidArgumentError, type Command } from 'commander';
import { FILE_BYTES_MAX, splitContent } from '../../client/api/contents.js';
import type { Moment } from '../../client/index.js';
import { codeOf, messageOf } from '../../util/errors.js';
import { counted } from '../../util/format.js';
import { standardInput, treatOutputAs } from '../../process/stdio.js';
import { retyped } from '../shared/advice.js';
import {
  writeCommand,
  clientCommand,
  CommandError,
  print,
  printBytes,
  terminalText,
  type ClientFlags,
  UsageError,
  withClient,
} from '../shared/command.js';
import { keepPrivate } from './privateFile.js';
import { carried } from './clientCommands.js';
import { FileContents } from '../shared/fileContents.js';
import { noSuchFile } from '../shared/hints.js';
import { atOption, missingAt } from '../shared/moment.js';
import { withProgress } from '../shared/progress.js';

interface Flags extends ClientFlags {
  readonly at?: Moment;
  readonly allowEmpty?: boolean;
}

/** What `put` reads. */
interface Source {
  /** That of a regular file. */
  readonly path?: string;
  readonly chunks: AsyncIterable<Buffer>;
  /** A regular file. A pipe is not closed, because that would wait for its writer. */
  readonly file?: FileHandle;
  /** 0 if unknown, as for a pipe. */
  readonly size: number;
  /** The permissions of a regular file. */
  readonly mode?: number;
  /** An empty pipe usually means that the program before it has failed. */
  readonly mayBeEmpty?: boolean;
}

export function contentCommands(program: Command): void {
  writeCommand(program, 'put', 'store the content of a file, replacing any stored file of that name')
    .argument('<file>', 'the file to read; - is stdin')
    .argument('[name]', 'its name in the store (default: the last part of its path)', newFileName)
    .option('--allow-empty', 'store an empty file if stdin or a pipe is empty')
    .action(async (config: string, path: string, given: string | undefined, flags: Flags) => {
      if (path === '-' && given === undefined)
        throw new UsageError('stdin has no name: give the name to store it under after the -');
      const source = { ...(await sourceAt(path)), ...(flags.allowEmpty === true && { mayBeEmpty: true }) };
      try {
        await withContents(config, flags, (contents) => put(contents, given ?? basename(path), source));
      } finally {
        // A refusal leaves the file unread, and so open.
        await source.file?.close();
      }
    });
  clientCommand(program, 'cat', 'print the content of a file, verified against its hashes')
    .argument('<name>', 'file name', fileName)
    .addOption(atOption())
    .action((config: string, name: string, { timeout, at }: Flags) =>
      withContents(config, { timeout }, (contents) => cat(contents, name, at)),
    );
  writeCommand(program, 'rm', 'delete a file')
    .argument('<name>', 'file name', fileName)
    .action((config: string, name: string, flags: Flags) =>
      withContents(config, flags, async (contents) => {
        if (!(await contents.delete(name))) throw await noSuchFile(contents.session, name, 'delete');
      }),
    );
}

export function fileName(text: string): string {
  if (text === '') throw new InvalidArgumentError('A file name cannot be empty.');
  return carried(text);
}

/** For `cp` and `mv`, such a name means a folder. Here, every file that is sent there would get the same name. */
export function newFileName(text: string): string {
  if (!/(?:^|\/)\.{0,2}$/.test(fileName(text))) return text;
  throw new InvalidArgumentError('This names a folder: give the whole name, such as archive/report.pdf.');
}

export function withContents(
  config: string,
  flags: ClientFlags,
  action: (contents: FileContents) => Promise<void>,
): Promise<void> {
  return withClient(config, flags, async (session) => {
    const contents = new FileContents(session, flags.timeout);
    try {
      await action(contents);
    } finally {
      contents.close();
    }
  });
}

async function sourceAt(path: string): Promise<Source> {
  if (path === '-') {
    const input = fstatSync(0);
    // A shell may pass a here-document as a private file that it has already deleted.
    const isUsersFile = input.isFile() && input.nlink > 0 && input.size > 0;
    return { chunks: standardInput(), size: 0, ...(isUsersFile && { mode: input.mode & 0o777 }) };
  }
  const file = await open(path).catch((error: unknown) => {
    const reason =
      codeOf(error) === 'ENOENT'
        ? 'there is no such file: give the path of a local file, or use kv set to store a value under a key'
        : `cannot be read (${messageOf(error)})`;
    throw new UsageError(`${path}: ${reason}`);
  });
  const status = await file.stat();
  const { size, mode } = status;
  if (status.isFile())
    return { chunks: file.createReadStream(), file, size, path, mode: mode & 0o777, mayBeEmpty: true };
  if (!status.isDirectory()) return { chunks: file.createReadStream(), size, mayBeEmpty: path === devNull };
  await file.close();
  throw new UsageError(`${path} is a directory: use sync to store a whole folder`);
}

async function put(contents: FileContents, name: string, source: Source): Promise<void> {
  const { chunks, size, mode, mayBeEmpty = false } = source;
  if (size > FILE_BYTES_MAX)
    throw new UsageError(`a file can have at most ${FILE_BYTES_MAX} bytes: split it`);
  const tooLong = (bytesMax: number): string =>
    `at most ${bytesMax} bytes can be read from a pipe: store a file`;
  if (mode !== undefined) await keepPrivate(contents, name, mode, source.path);
  let bytes = 0;
  const version = await withProgress('storing', 'bytes', (progress) => {
    async function* blocks(): AsyncIterable<Buffer> {
      for await (const block of splitContent(readInput(chunks), size, tooLong)) {
        bytes += block.length;
        progress(bytes, size);
        yield block;
      }
      if (bytes === 0 && !mayBeEmpty)
        throw new UsageError(
          `the input is empty, so nothing was stored; if it may be empty, add --allow-empty; to store an empty file now, run: ${retyped({}, [devNull, name])}`,
        );
    }
    return contents.write(name, blocks());
  });
  print(`stored ${terminalText(name)}: version ${version}, ${counted(bytes, 'byte')}`);
}

async function* readInput(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
  try {
    yield* chunks;
  } catch (error) {
    throw new CommandError(`the input cannot be read (${messageOf(error)}); nothing was stored`);
  }
}

async function cat(contents: FileContents, name: string, at: Moment | undefined): Promise<void> {
  const blocks = await contents.read(name, at);
  if (blocks === undefined)
    throw at === undefined ? await noSuchFile(contents.session, name, 'get') : missingAt('files', name, at);
  treatOutputAs('stream');
  await printBytes(blocks);
}
