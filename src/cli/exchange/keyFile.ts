// Reads and checks a whole file of keys, in any format of `keyFormats.ts` or of `settings`.
import { shown } from '../../config/savedText.js';
import { processHeap } from '../../process/heap.js';
import { InputError } from '../../protocol/inputError.js';
import { checkAnyKey, checkKey } from '../../protocol/keyInput.js';
import { CLUSTER_KEY, type KeyRecord } from '../../protocol/records.js';
import { findSyntaxError, notJson } from '../../protocol/valueInput.js';
import { contentOf } from '../../revert/plan.js';
import { messageOf } from '../../util/errors.js';
import { CommandError, terminalText, UsageError } from '../shared/command.js';
import { requireExactNumbers } from '../shared/givenValues.js';
import { nameOf, readLongInput, requireContent } from '../shared/inputFile.js';
import { Coverage } from './coverage.js';
import { type KeyFileFlags, requireSeparators } from './keyFileFlags.js';
import {
  END_LINE,
  isEtcdAnswer,
  isMisreadExport,
  type JsonObject,
  readConsulEntry,
  readEtcdEntry,
  readHeader,
  readOwnEntry,
  withConsulExportNames,
} from './keyFormats.js';
import { LineError, type SettingsFormat } from './settings/setting.js';
import { guessFormat, readSettings, SETTINGS_MIB_MAX } from './settings/settingsFile.js';

/** The file, its keys and their present values are in memory together. */
export const KEY_FILE_MIB_MAX = 256;

/** The heap that a key takes besides its name and value. */
const RECORD_BYTES = 256;
const MIB = 1024 * 1024;
const LINE_END = /\r\n|\r|\n/;

export class KeyFile {
  /** Includes the keys that an export would leave out. */
  readonly records = new Map<string, KeyRecord>();
  readonly coverage = new Coverage();
  private readonly lines = new Map<string, number>();
  private charsSinceHeapCheck = 0;

  /** @param file a path, or `-` for stdin @throws CommandError, which names the line */
  static async read(file: string, flags: KeyFileFlags): Promise<KeyFile> {
    requireSeparators(flags);
    const keys = new KeyFile(nameOf(file), flags);
    const { format } = flags;
    const text = await readLongInput(
      file,
      keys.hasSettings ? SETTINGS_MIB_MAX : KEY_FILE_MIB_MAX,
      keys.adviceOnSize,
    );
    if (format === undefined) keys.addExport(requireContent(file, text));
    else await keys.addSettings(text, format);
    return keys;
  }

  /** Reads settings that are in memory. @throws CommandError */
  static async ofSettings(text: string, format: SettingsFormat, prefix: string): Promise<KeyFile> {
    const keys = new KeyFile('the export', { format, prefix });
    await keys.addSettings(text, format);
    return keys;
  }

  private constructor(
    readonly title: string,
    private readonly flags: KeyFileFlags,
  ) {}

  /** Whether the file was read with `--format`. Unlike an export, it is not a part of something larger. */
  get hasSettings(): boolean {
    return this.flags.format !== undefined;
  }

  /** The name that a key under `--prefix` has in the file. */
  originalName(name: string): string {
    const { prefix = '', stripPrefix = '' } = this.flags;
    return stripPrefix + name.slice(prefix.length);
  }

  refuseKey(name: string, reason: string): CommandError {
    return this.refuseLine(this.lines.get(name) ?? 1, `the key ${shown(name)} ${reason}`);
  }

  private get adviceOnSize(): string {
    return this.hasSettings ? 'split the file' : 'export and import one prefix at a time';
  }

  private async addSettings(text: string, format: SettingsFormat): Promise<void> {
    const values = new Map<string, string>();
    let line = 1;
    try {
      for (const setting of await readSettings(text, format, (bytes) => this.requireHeap(bytes))) {
        ({ line } = setting);
        this.requireHeap(setting.name.length + setting.value.length + RECORD_BYTES);
        const record = this.renamed({ name: checkKey(setting.name), value: setting.value, revision: 0 });
        const earlier = this.lines.get(record.name);
        if (earlier !== undefined)
          throw new InputError(
            `line ${earlier} also gives the key ${shown(record.name)}; remove or rename one of them`,
          );
        this.records.set(record.name, record);
        this.lines.set(record.name, line);
        values.set(setting.name, setting.value);
      }
    } catch (error) {
      if (error instanceof LineError) throw this.refuseLine(error.line, error.message);
      throw error instanceof InputError ? this.refuseLine(line, error.message) : error;
    }
    if (isMisreadExport(values))
      throw this.refuseLine(
        1,
        'this is an export of keys, and not a file of settings; omit --format, and give etcdctl -w json',
      );
  }

  private addExport(text: string): void {
    // The output of Consul is indented, and so is that of etcd after jq.
    const isDocument = /^\s*(?:\[|\{\s*[\r\n])/.test(text);
    let line = 1;
    try {
      for (const [at, part] of (isDocument ? [text] : text.split(LINE_END)).entries())
        if (part.trim() !== '') this.addJson(isDocument ? part : part.trim(), (line = at + 1));
      this.coverage.finish();
    } catch (error) {
      if (error instanceof InputError) throw this.refuseLine(line, error.message);
      const format =
        this.records.size === 0 && text.length <= SETTINGS_MIB_MAX * MIB ? guessFormat(text) : undefined;
      if (format === undefined || !(error instanceof CommandError)) throw error;
      const reason =
        format === 'json'
          ? error.message
          : `${this.title}, line 1: this is not an export of keys; etcdctl needs -w json`;
      throw new UsageError(`${reason}; to read a file of settings, add --format ${format}`);
    }
  }

  private addJson(text: string, line: number): void {
    this.requireHeap(text.length);
    const json = this.parse(text, line);
    const members = Object(json) as JsonObject;
    if (Array.isArray(json)) this.addList(json.map(withConsulExportNames), readConsulEntry, text, line);
    else if (isEtcdAnswer(members)) this.addEtcd(members, text, line);
    else if ('begin' in members) this.coverage.begin(readHeader(members), line);
    else if (members['end'] === END_LINE.end && Object.keys(members).length === 1) this.coverage.end();
    else {
      this.add(json, readOwnEntry, line);
      this.coverage.addKey(String(members['key'] ?? members['name']), line);
      if (typeof members['value'] !== 'string') requireExactNumbers(text, `${this.title}, line ${line},`);
    }
  }

  /** V8 would abort the process. @param chars about as many bytes as the next step takes */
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
    throw new UsageError(
      `${this.title} does not fit into the heap of ${mib} MiB: ${this.adviceOnSize}, or set NODE_OPTIONS=--max-old-space-size=${4 * mib}`,
    );
  }

  private addEtcd({ kvs = [], more, count }: JsonObject, text: string, line: number): void {
    if (!Array.isArray(kvs)) throw new InputError('kvs must be a list, as in etcdctl get -w json');
    if (more === true || (kvs.length === 0 && Number(count) > 0))
      throw new InputError(
        'etcd has more keys than this answer; run etcdctl without --limit and --count-only',
      );
    this.addList(kvs, readEtcdEntry, text, line);
    if (Number(count) > kvs.length) this.coverage.doubt ??= 'it has fewer keys than etcd has counted';
    if (kvs.length > 0 && !kvs.some((entry: JsonObject) => 'value' in entry))
      throw new InputError(
        `no key has a value; run etcdctl without --keys-only, or store empty values on purpose with jq '.kvs[].value = ""'`,
      );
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
      const record = this.renamed(read(entry as JsonObject));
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

  /** The id of a cluster keeps its name, by which it is left out. @throws InputError */
  private renamed(record: KeyRecord): KeyRecord {
    const { prefix = '', stripPrefix = '', format } = this.flags;
    const { name } = record;
    if (prefix + stripPrefix === '' || (name === CLUSTER_KEY && format === undefined)) return record;
    if (!name.startsWith(stripPrefix))
      throw new InputError(
        `the key ${shown(name)} does not begin with ${shown(stripPrefix)}, which --strip-prefix should remove`,
      );
    return { ...record, name: checkAnyKey(prefix + name.slice(stripPrefix.length)) };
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
    return new UsageError(`${this.title}, line ${line}: ${terminalText(reason, true)}`);
  }
}
