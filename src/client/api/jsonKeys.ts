import type { JsonValue, KeyPage } from '../../protocol/command.js';
import type { Connection } from '../cluster/connection.js';
import { pageIn } from '../cluster/jsonCalls.js';
import type { OperationOptions } from '../cluster/operation.js';
import { jsonOf, type KeyPageQuery } from '../cluster/values.js';

/** The JSON messages of the key/value assignment, which other implementations offer too. `KeyValueClient` documents them. */
export class JsonKeys {
  constructor(private readonly caller: Connection['keys']) {}

  get(key: string, options: OperationOptions = {}): Promise<JsonValue | undefined> {
    return this.caller.read({ type: 'get', key }, options);
  }

  async list(query: KeyPageQuery, options: OperationOptions = {}): Promise<KeyPage> {
    return pageIn(await this.caller.read({ type: 'list', query: { ...query } }, options));
  }

  async write(
    type: 'put' | 'append',
    key: string,
    value: unknown,
    options: OperationOptions = {},
  ): Promise<void> {
    const json = jsonOf(value);
    await this.caller.write((request) => ({ type, key, json, request }), options);
  }

  async delete(key: string, options: OperationOptions = {}): Promise<boolean> {
    return (await this.caller.write((request) => ({ type: 'delete', key, request }), options)) === true;
  }
}
