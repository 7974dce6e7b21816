import { InputError } from '../../../protocol/inputError.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import { inSlices } from '../../../wire/slices/inSlices.js';
import type { Route } from '../apis.js';
import { answerFailure, jsonObjectOf, readJson, requestIdOf, sendLongJson } from './jsonCall.js';
import type { Members } from '../../service/revisionInput.js';
import type { RevisionService } from '../../service/revisionService.js';

interface Endpoint {
  /** The name of the XML-RPC method, which is the label in the metrics. */
  readonly method: string;
  /** A valid body, for error messages. */
  readonly example: string;
  readonly run: (service: RevisionService, body: Members, call: HttpCall) => Promise<object>;
}

const endpoints: ReadonlyMap<string, Endpoint> = new Map<string, Endpoint>([
  [
    '/records',
    {
      method: 'getrecords',
      example: '{"files": ["a.txt"], "keys": ["color"]}',
      run: (service, body, call) => service.getRecords(body, call),
    },
  ],
  [
    '/feed',
    {
      method: 'getchanges',
      example: '{"of": "keys", "prefix": "config/"}',
      run: (service, body, call) => service.getChanges(body, call),
    },
  ],
  [
    '/transactions',
    {
      method: 'transact',
      example: '{"steps": [{"key": "color", "ifRevision": 0, "value": "red"}]}',
      run: (service, body, call) => service.transact(body, call, requestIdOf(call)),
    },
  ],
]);

/** Records, the change feed and transactions as JSON over HTTP. Available on every server. */
export class RevisionHttp implements Route {
  readonly needs = { 'POST /records': 'read', 'POST /feed': 'read', 'POST /transactions': 'write' } as const;

  constructor(
    private readonly service: RevisionService,
    private readonly bodyBytesMax: number,
  ) {}

  matches(path: string): boolean {
    return endpoints.has(path);
  }

  handle(call: HttpCall): void {
    const endpoint = call.request.method === 'POST' ? endpoints.get(call.path) : undefined;
    call.begin('revisions', endpoint?.method ?? 'unknown');
    if (endpoint === undefined) {
      const example = endpoints.get(call.path)?.example ?? '';
      call.text(405, `Method not allowed; POST a body such as ${example}.`, { Allow: 'POST' });
    } else
      readJson(call, this.bodyBytesMax, (text) => {
        this.answer(call, endpoint, text).catch((error: unknown) => answerFailure(call, error));
      });
  }

  private async answer(call: HttpCall, { example, run }: Endpoint, text: string): Promise<void> {
    if ((call.request.url?.length ?? 0) > call.path.length + 1)
      throw new InputError('this call takes no query; put its parameters, such as timeout_ms, into the body');
    const body = inSlices(jsonObjectOf(text, example));
    const result = await run(this.service, body instanceof Promise ? await body : body, call);
    sendLongJson(call, result);
  }
}
