import type { Principal } from '../../../config/tokensFile.js';
import { InputError } from '../../../protocol/inputError.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import type { Route, RequestLevels } from '../apis.js';
import { type JsonOperation, runOperation } from '../jsonOperations.js';
import { answerFailure, jsonObjectOf, readJson, requestIdOf, sendLongJson } from './jsonCall.js';

/** Records, change feeds, transactions, history and leases as JSON over HTTP. Available on every server. */
export class RevisionHttp implements Route {
  readonly needs: RequestLevels;
  private readonly endpoints: ReadonlyMap<string, JsonOperation>;

  constructor(
    operations: readonly JsonOperation[],
    private readonly bodyBytesMax: number,
  ) {
    this.needs = Object.fromEntries(operations.map(({ path, needs }) => [`POST ${path}`, needs]));
    this.endpoints = new Map(operations.map((operation) => [operation.path, operation]));
  }

  matches(path: string): boolean {
    return this.endpoints.has(path);
  }

  handle(call: HttpCall, principal: Principal): void {
    const { endpoints } = this;
    const endpoint = call.request.method === 'POST' ? endpoints.get(call.path) : undefined;
    call.begin('revisions', endpoint?.name ?? 'unknown');
    if (endpoint === undefined) {
      const example = endpoints.get(call.path)?.example ?? '';
      call.text(405, `Method not allowed; POST a body such as ${example}.`, { Allow: 'POST' });
    } else
      readJson(call, this.bodyBytesMax, (text) => {
        this.answer(call, principal, endpoint, text).catch((error: unknown) => answerFailure(call, error));
      });
  }

  private async answer(
    call: HttpCall,
    principal: Principal,
    operation: JsonOperation,
    text: string,
  ): Promise<void> {
    if ((call.request.url?.length ?? 0) > call.path.length + 1)
      throw new InputError('this call takes no query; put its parameters, such as timeout_ms, into the body');
    const body = call.ticket.run(jsonObjectOf(text, operation.example));
    const given = body instanceof Promise ? await body : body;
    const header = operation.effect === 'write' ? requestIdOf(call) : undefined;
    const result = await runOperation(operation, given, principal, call, header);
    sendLongJson(call, result);
  }
}
