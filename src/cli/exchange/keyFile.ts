// Reads and checks a whole file of keys, in any format of `keyFormats.ts`.
import { shown } from '../../config/savedText.js';
import { processHeap } from '../../process/heap.js';
import { InputError } from '../../protocol/inputError.js';
import type { KeyRecord } from '../../protocol/records.js';
import { findSyntaxError, notJson } from '../../protocol/valueInput.js';
import { contentOf } from '../../revert/plan.js';
import { messageOf } from '../../util/errors.js';
import { counted } from '../../util/format.js';
import { CommandError, EXIT, terminalText, warn } from '../shared/command.js';
import { warnOfRounding } from '../shared/givenValues.js';
import { nameOf, readLongInput } from '../shared/inputFile.js';
import {
  END_LINE,
  isEtcdAnswer,
  type JsonObject,
  readConsulEntry,
  readEtcdEntry,
  readOwnEntry,
  withConsulExportNames,
} from './keyFormats.js';

/** The file, its keys and their present values are in memory together. */
export const KEY_FILE_MIB_MAX = 256;

const MIB = 1024 * 1024;
const LINE_END = /\r\n|\r|\n/;

export class KeyFile {
  /** Includes the keys that an export would leave out. */
  readonly records = new Map<string, KeyRecord>();
  /** The first line whose key precedes that of the line before, which does not happen within one export. */
  unsortedLine: number | undefined;
  private readonly lines = new Map<string, number>();
  private lacksEnd = false;
  private lastEndLine: number | undefined;
  private lastKey = '';
  private hasMore = false;
  private charsSinceHeapCheck = 0;

  /** @param file a path, or `-` for stdin @throws CommandError, which names the line */
  static async read(file: string): Promise<KeyFile> {
    const keys = new KeyFile(nameOf(file));
    const text = await readLongInput(file, KEY_FILE_MIB_MAX, 'export and import one prefix at a time');
    // The output of Consul is indented, and so is that of etcd after jq.
    const isDocument = /^\s*(?:\[|\{\s*[\r\n])/.test(text);
    for (const [at, part] of (isDocument ? [text] : text.split(LINE_END)).entries())
      if (part.trim() !== '') keys.addJson(isDocument ? part : part.trim(), at + 1);
    return keys;
  }

  private constructor(readonly title: string) {}

  /** Undefined if the file shows that it has all the keys of its source. */
  get whyIncomplete(): string | undefined {
    if (this.hasMore)
      return `${this.title} is incomplete, because etcd has more keys; run etcdctl without --limit`;
    if (!this.lacksEnd) return undefined;
    if (this.lastEndLine !== undefined)
      return (
        `${this.title} may be incomplete, because keys follow the last line of kv export, which is line ${this.lastEndLine}; ` +
        'if you have added those keys, move that line to the end'
      );
    return `${this.title} may be incomplete, because it lacks the last line of kv export, ${JSON.stringify(END_LINE)}`;
  }

  refuseKey(name: string, reason: string): CommandError {
    return this.refuseLine(this.lines.get(name) ?? 1, `the key ${shown(name)} ${reason}`);
  }

  private addJson(text: string, line: number): void {
    this.requireHeap(text.length);
    const json = this.parse(text, line);
    if (Array.isArray(json)) {
      const items = json.map(withConsulExportNames);
      this.addList(items, readConsulEntry, text, line);
      warnOfConsul(items as JsonObject[]);
      return;
    }
    const members = Object(json) as JsonObject;
    if (isEtcdAnswer(members)) this.addEtcd(members, text, line);
    else if (members['end'] === END_LINE.end && Object.keys(members).length === 1) {
      this.lacksEnd = false;
      this.lastEndLine = line;
    } else {
      this.add(json, readOwnEntry, line);
      const { key = '' } = members as { readonly key?: string };
      if (this.lacksEnd && key < this.lastKey) this.unsortedLine ??= line;
      this.lastKey = key;
      this.lacksEnd = true;
      if (typeof members['value'] !== 'string') warnOfRounding(text);
    }
  }

  /** V8 would abort the process. @param chars the length of the text that is parsed next */
  private requireHeap(chars: number): void {
    if ((this.charsSinceHeapCheck += chars) < MIB) return;
    this.charsSinceHeapCheck = 0;
    const lacksRoom = (): boolean => {
      const { usedBytes, slackBytes } = processHeap.read();
      return usedBytes + slackBytes + chars > processHeap.usableBytes;
    };
    if (lacksRoom()) processHeap.collect();
    if (!lacksRoom()) return;
    const mib = Math.round(processHeap.bytesMax / MIB);
    throw new CommandError(
      `${this.title} does not fit into the heap of ${mib} MiB: export and import one prefix at a time, or set NODE_OPTIONS=--max-old-space-size=${4 * mib}`,
      EXIT.usage,
    );
  }

  private addEtcd({ kvs = [], more, count }: JsonObject, text: string, line: number): void {
    if (!Array.isArray(kvs)) throw this.refuseLine(line, 'kvs must be a list, as in etcdctl get -w json');
    this.addList(kvs, readEtcdEntry, text, line);
    this.hasMore ||= more === true || Number(count) > kvs.length;
    if (kvs.length > 0 && !kvs.some((entry: JsonObject) => 'value' in entry))
      warn(`warning: all values in ${this.title} are empty, as they are after etcdctl get --keys-only`);
  }

  /** Each entry has the line of its member `key`. */
  private addList(entries: readonly unknown[], read: typeof readOwnEntry, text: string, first: number): void {
    const marks = /\r\n|\r|\n|"key"\s*:/gi;
    let line = first;
    for (const entry of entries) {
      while (marks.exec(text)?.[0].startsWith('"') === false) line += 1;
      this.add(entry, read, line);
    }
  }

  private add(entry: unknown, read: typeof readOwnEntry, line: number): void {
    try {
      if (typeof entry !== 'object' || entry === null) throw new InputError('a key must be a JSON object');
      const record = read(entry as JsonObject);
      const { name } = record;
      const earlier = this.records.get(name);
      if (earlier !== undefined && contentOf(earlier) !== contentOf(record))
        throw new InputError(
          `the key ${shown(name)} has another value in line ${this.lines.get(name) ?? 1}; remove one of them`,
        );
      this.records.set(name, record);
      this.lines.set(name, line);
    } catch (error) {
      throw error instanceof InputError ? this.refuseLine(line, error.message) : error;
    }
  }

  private parse(text: string, line: number): unknown {
    try {
      return JSON.parse(text);
    } catch (error) {
      const at = findSyntaxError(text, messageOf(error));
      const advice = /[\]}]\s*$/.test(text.slice(-100))
        ? 'write each key on one line, or give the unchanged output of kv export, kv get --prefix, consul kv export or etcdctl get -w json'
        : 'the input may have been cut off; etcdctl needs -w json';
      throw this.refuseLine(
        line + text.slice(0, at).split(LINE_END).length - 1,
        `${notJson('the text', text, error)}; ${advice}`,
      );
    }
  }

  private refuseLine(line: number, reason: string): CommandError {
    return new CommandError(`${this.title}, line ${line}: ${terminalText(reason, true)}`, EXIT.usage);
  }
}

function warnOfConsul(entries: readonly JsonObject[]): void {
  for (const member of ['flags', 'namespace', 'partition']) {
    const having = entries.filter((entry) => Boolean(entry[member]) && entry[member] !== 'default');
    if (having[0] !== undefined)
      warn(
        `warning: ignoring Consul's ${member} of ${counted(having.length, 'key')}, such as ${shown(String(having[0]['key']))}`,
      );
  }
}
