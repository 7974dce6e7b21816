// Reads the input that `--file` names.
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { BODY_BYTES_LIMIT, serverFlags } from '../../config/flags.js';
import { standardInput } from '../../process/stdio.js';
import { utf8Text } from '../../util/utf8.js';
import { messageOf } from '../../util/errors.js';
import { findCluster, FIND_MS } from './clusterArgument.js';
import { CommandError, UsageError } from './command.js';
import { askListed } from './listedClusters.js';

const SPACE = 0x20;
const BACKSLASH = 0x5c;

export function nameOf(file: string): string {
  return file === '-' ? 'stdin' : file;
}

/**
 * @param file a path, or `-` for stdin
 * @param config the cluster that will receive the text. Reading ends as soon as the text cannot fit into a request.
 * @throws CommandError
 */
export async function readInput(file: string, config?: string): Promise<string> {
  return requireContent(
    file,
    utf8Text(await readBytes(file, config, bytesSentAtLeast), nameOf(file), UsageError),
  );
}

/** Like {@link readInput}, for text that takes many requests, and may be empty. @param advice for a file that is too large */
export async function readLongInput(file: string, mibMax: number, advice: string): Promise<string> {
  const requireSize = (bytes = 0): void => {
    if (bytes > mibMax * 1024 * 1024)
      throw new UsageError(`${nameOf(file)} is larger than ${mibMax} MiB: ${advice}`);
  };
  if (file !== '-') requireSize((await stat(file).catch(() => undefined))?.size);
  const chunks: Buffer[] = [];
  let read = 0;
  for await (const chunk of chunksOf(file)) {
    requireSize((read += chunk.length));
    chunks.push(chunk);
  }
  return utf8Text(Buffer.concat(chunks), nameOf(file), UsageError);
}

/** A command that failed before the pipe, or a file that was not saved, must not empty a key. @throws CommandError */
export function requireContent(file: string, text: string): string {
  if (text.trim() === '') throw new UsageError(`${nameOf(file)} is empty; nothing was written`);
  return text;
}

/** Like {@link readInput}, without decoding. */
export async function readBytes(
  file: string,
  config: string | undefined,
  bytesSent = (chunk: Buffer): number => chunk.length,
): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let read = 0;
  let sent = 0;
  let limit: number | undefined;
  for await (const chunk of chunksOf(file)) {
    chunks.push(chunk);
    read += chunk.length;
    sent += bytesSent(chunk);
    if (sent > serverFlags.bodyBytesMax.default && config !== undefined)
      limit ??= await requestLimitOf(config);
    // Exit code 1, as when a server refuses the request.
    if (sent > (limit ?? Infinity) || read > BODY_BYTES_LIMIT)
      throw new CommandError(
        `${nameOf(file)} is larger than the ${limit ?? BODY_BYTES_LIMIT} bytes that a request may have (--body-bytes-max ` +
          'of the servers): split it, or store it as a file with put; nothing was written',
      );
  }
  return Buffer.concat(chunks);
}

async function* chunksOf(file: string): AsyncIterable<Buffer> {
  try {
    yield* file === '-' ? standardInput() : createReadStream(file);
  } catch (error) {
    throw new UsageError(`cannot read ${nameOf(file)}: ${messageOf(error)}`);
  }
}

/** Indentation may not be sent, and an escape of six bytes may be sent as one. */
function bytesSentAtLeast(chunk: Buffer): number {
  return chunk.reduce((sum, byte) => sum + (byte === BACKSLASH ? -4 : Number(byte > SPACE)), 0);
}

export async function requestLimitOf(config: string): Promise<number> {
  const reports = await askListed((await findCluster(config, FIND_MS)).servers);
  const limits = reports.map(({ bodyBytesMax }) => bodyBytesMax);
  return limits.length === 0 ? BODY_BYTES_LIMIT : Math.max(...limits);
}
