import { constants, fstatSync, openSync, writeSync } from 'node:fs';
import { isatty } from 'node:tty';
import { type Logger, pino } from 'pino';
import type { ServerOptions } from '../config/options.js';
import { terminalLines } from '../config/savedText.js';
import type { NodeId } from '../raft/types.js';
import { withPriority } from './journal.js';

/**
 * JSON lines on stderr, or human-readable lines. Lines that cannot be written are lost, and counted; the server
 * continues.
 */
export async function createLogger(
  { logLevel: level, logFormat }: Pick<ServerOptions, 'logLevel' | 'logFormat'>,
  server: NodeId,
  sink = stderrSink(),
): Promise<Logger> {
  const output = new LogOutput(sink);
  const form = logFormat === 'pretty' ? await prettyFormatter() : (line: string) => line;
  const shown = isatty(2) ? (line: string) => terminalLines(form(line), true) : form;
  return pino(
    { level, base: { server }, timestamp: pino.stdTimeFunctions.isoTime },
    { write: (line) => output.write(withPriority(levelOf(line), shown(line))) },
  );
}

/** pino begins every line with its level. */
function levelOf(line: string): number {
  return Number(/^\{"level":(\d+)/.exec(line)?.[1]);
}

/** pino-pretty is loaded on demand, because loading it takes a quarter of the startup time. */
async function prettyFormatter(): Promise<(line: string) => string> {
  const { prettyFactory } = await import('pino-pretty');
  return prettyFactory({
    colorize: isatty(2),
    ignore: 'pid,hostname,server',
    messageFormat: 'server {server}: {msg}',
    translateTime: 'SYS:HH:MM:ss.l',
    singleLine: true,
  });
}

/** Limit on the output buffered for a stalled reader, in UTF-16 code units. */
const KEPT_MAX = 1024 * 1024;
const TRY_AGAIN_MS = 100;

/**
 * The destination of log lines. `write` never waits; it takes all or part of the text and returns the rest, to be tried
 * again later. It throws when the text cannot be written at all.
 */
export interface LogSink {
  write(text: Buffer): Buffer;
}

/**
 * Log output that never blocks the process. Output for a stalled reader is buffered up to a limit, and output that a
 * full disk or a closed terminal rejects is dropped. As soon as writing works again, a line reports how many were lost.
 */
export class LogOutput {
  private rest: Buffer = Buffer.alloc(0);
  private kept: string[] = [];
  private keptChars = 0;
  private lost = 0;
  private timer: NodeJS.Timeout | undefined;

  constructor(private readonly sink: LogSink) {}

  /** One line of the log, its newline included. */
  write(line: string): void {
    if (this.isBlocked) this.flush();
    if (!this.isBlocked && this.tryLine(line)) return;
    if (!this.isBlocked || this.keptChars + line.length > KEPT_MAX) {
      this.lost += 1;
      return;
    }
    this.kept.push(line);
    this.keptChars += line.length;
  }

  private get isBlocked(): boolean {
    return this.rest.length > 0;
  }

  /** Writes the line, preceded by the count of lost lines if any. Returns whether the sink accepted it. */
  private tryLine(line: string): boolean {
    const note = this.lost === 0 ? '' : withPriority(40, `${lossLine(this.lost)}\n`);
    try {
      this.rest = this.sink.write(Buffer.from(note + line));
    } catch {
      this.rest = Buffer.alloc(0);
      return false;
    }
    this.lost = 0;
    if (this.isBlocked) this.tryLater();
    return true;
  }

  private flush(): void {
    try {
      this.rest = this.sink.write(this.rest);
    } catch {
      this.rest = Buffer.alloc(0);
      this.lost += 1;
    }
    while (!this.isBlocked) {
      const line = this.kept.shift();
      if (line === undefined) break;
      this.keptChars -= line.length;
      if (!this.tryLine(line)) this.lost += 1;
    }
    if (this.isBlocked) this.tryLater();
  }

  private tryLater(): void {
    this.timer ??= setTimeout(() => {
      this.timer = undefined;
      this.flush();
    }, TRY_AGAIN_MS).unref();
  }
}

function lossLine(lines: number): string {
  return JSON.stringify({
    level: 40,
    time: new Date().toISOString(),
    lines,
    msg: 'lines of the log were lost',
  });
}

/** A non-blocking sink for stderr, whatever stderr is connected to. */
function stderrSink(): LogSink {
  const descriptor = nonBlockingDescriptor();
  return descriptor === undefined ? streamSink(process.stderr) : descriptorSink(descriptor);
}

function descriptorSink(descriptor: number): LogSink {
  return {
    write: (text) => {
      try {
        return text.subarray(writeSync(descriptor, text));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return text;
        throw error;
      }
    },
  };
}

/** For pipes and sockets, which Node writes to asynchronously, buffering what they do not accept yet. */
function streamSink(stream: NodeJS.WriteStream): LogSink {
  return {
    write: (text) => {
      if (stream.destroyed) throw new Error('the stream is closed');
      if (stream.writableLength > KEPT_MAX) return text;
      stream.write(text);
      return text.subarray(text.length);
    },
  };
}

/**
 * A stopped terminal (Ctrl-S) blocks its writers, so it is reopened in non-blocking mode, which does not affect its
 * other writers. Files, and devices such as /dev/null, do not block.
 */
function nonBlockingDescriptor(): number | undefined {
  try {
    if (isatty(2))
      return openSync('/dev/tty', constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
    const status = fstatSync(2);
    return status.isFile() || status.isCharacterDevice() ? 2 : undefined;
  } catch {
    return undefined;
  }
}
