import type { Principal } from '../../../config/tokensFile.js';
import { InputError } from '../../../protocol/inputError.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import { inSlices } from '../../../wire/slices/inSlices.js';
import type { Route } from '../apis.js';
import type { RevisionCalls } from '../revisionCalls.js';
import { answerFailure, jsonObjectOf, readJson, requestIdOf, sendLongJson } from './jsonCall.js';
import type { Members } from '../../service/revisionInput.js';

interface Endpoint {
  /** The name of the XML-RPC method, which is the label in the metrics. */
  readonly method: string;
  /** A valid body, for error messages. */
  readonly example: string;
  readonly run: (
    calls: RevisionCalls,
    body: Members,
    principal: Principal,
    call: HttpCall,
  ) => Promise<object>;
}

const endpoints: ReadonlyMap<string, Endpoint> = new Map<string, Endpoint>([
  [
    '/records',
    {
      method: 'getrecords',
      example: '{"files": ["a.txt"], "keys": ["color"]}',
      run: (calls, body, principal, call) => calls.getRecords(body, principal, call),
    },
  ],
  [
    '/feed',
    {
      method: 'getchanges',
      example: '{"of": "keys", "prefix": "config/"}',
      run: (calls, body, principal, call) => calls.getChanges(body, principal, call),
    },
  ],
  [
    '/transactions',
    {
      method: 'transact',
      example: '{"steps": [{"key": "color", "ifRevision": 0, "value": "red"}]}',
      run: (calls, body, principal, call) => calls.transact(body, principal, call, requestIdOf(call)),
    },
  ],
]);

/** Records, the change feed and transactions as JSON over HTTP. Available on every server. */
export class RevisionHttp implements Route {
  readonly needs = {
    'POST /records': 'prefix read',
    'POST /feed': 'prefix read',
    'POST /transactions': 'prefix write',
  } as const;

  constructor(
    private readonly calls: RevisionCalls,
    private readonly bodyBytesMax: number,
  ) {}

  matches(path: string): boolean {
    return endpoints.has(path);
  }

  handle(call: HttpCall, principal: Principal): void {
    const endpoint = call.request.method === 'POST' ? endpoints.get(call.path) : undefined;
    call.begin('revisions', endpoint?.method ?? 'unknown');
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
    { example, run }: Endpoint,
    text: string,
  ): Promise<void> {
    if ((call.request.url?.length ?? 0) > call.path.length + 1)
      throw new InputError('this call takes no query; put its parameters, such as timeout_ms, into the body');
    const body = inSlices(jsonObjectOf(text, example));
    const result = await run(this.calls, body instanceof Promise ? await body : body, principal, call);
    sendLongJson(call, result);
  }
}
