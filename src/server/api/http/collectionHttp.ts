import type { Principal } from '../../../config/tokensFile.js';
import { InputError } from '../../../protocol/inputError.js';
import { UnknownCollectionError } from '../../blocks/collectedStore.js';
import type { PrefixMarks } from '../../blocks/prefixMarks.js';
import { GRACE_MS, type PrefixSharing } from '../../../protocol/blockCollection.js';
import type { HttpCall } from '../../../wire/http/httpCall.js';
import { type GarbageCollectionService, OutOfStepError } from '../../service/garbageCollectionService.js';
import type { RequestContext } from '../../service/context.js';
import { readJson, sendJson, answerError, jsonObjectIn, queryOf, sendLongJson } from './jsonCall.js';
import type { Route } from '../apis.js';

const USAGE = '/blocks';
const COLLECTION = '/blocks/collection';
const HISTORY = '/blocks/history';
const BODY_BYTES_MAX = 64 * 1024;

/** `GET /blocks` returns the usage of the block store, and `POST /blocks/collection` runs one step of a collection. */
export class CollectionHttp implements Route {
  readonly needs = {
    'GET /blocks': 'read',
    'GET /blocks/history': 'read',
    'POST /blocks/collection': 'operate',
  } as const;

  constructor(
    private readonly service: GarbageCollectionService,
    private readonly marks?: Pick<PrefixMarks, 'check' | 'requireAlone'>,
  ) {}

  matches(path: string): boolean {
    return path === USAGE || path === HISTORY || path === COLLECTION;
  }

  handle(call: HttpCall, principal: Principal): void {
    const context = { principal, caller: call };
    const send = (answer: object): void => sendJson(call, 200, answer);
    const fail = (error: unknown): void => {
      if (error instanceof OutOfStepError || error instanceof UnknownCollectionError)
        call.text(409, error.message);
      else answerError(call, error);
    };
    const { path } = call;
    call.begin('blocks', path === USAGE ? 'usage' : path === HISTORY ? 'history' : 'collection');
    if (path === USAGE && call.isRead) this.service.usage(context).then(send).catch(fail);
    else if (path === HISTORY && call.isRead) this.history(call, context).catch(fail);
    else if (path === COLLECTION && call.request.method === 'POST')
      readJson(call, BODY_BYTES_MAX, (text) => void this.step(text, context).then(send).catch(fail));
    else {
      const allowed = path === COLLECTION ? 'POST' : 'GET, HEAD';
      call.text(405, `Method not allowed; use ${allowed}.`, { Allow: allowed });
    }
  }

  private async history(call: HttpCall, context: RequestContext): Promise<void> {
    const after = numberIn({ after: Number(queryOf(call).get('after')) }, 'after');
    sendLongJson(call, await this.service.replacedVersions(after, context));
  }

  private async sharing(): Promise<PrefixSharing> {
    const otherClusters = (await this.marks?.check()) ?? [];
    return otherClusters.length === 0 ? {} : { otherClusters };
  }

  private async step(text: string, context: RequestContext): Promise<object> {
    const { service } = this;
    const shared = service.isShared;
    service.requireRunning();
    const fields = jsonObjectIn(text);
    switch (fields['step']) {
      case 'begin':
        return {
          epoch: await service.begin(shared ? '' : nameIn(fields), context),
          shared,
          ...(await this.sharing()),
        };
      case 'raise':
        return { epoch: await service.raise(numberIn(fields, 'epoch'), context) };
      case 'sweep': {
        const isDry = fields['dry_run'] === true;
        const sweep = {
          graceMs: fields['grace_ms'] === undefined ? GRACE_MS : numberIn(fields, 'grace_ms'),
          collection: isDry ? undefined : nameIn(fields),
          epoch: isDry || shared ? undefined : numberIn(fields, 'epoch'),
          discardsVersions: fields['discard_versions'] === true,
        };
        if (!isDry) await this.marks?.requireAlone();
        return { ...(await service.sweep(sweep, context)), shared, ...(isDry && (await this.sharing())) };
      }
      case 'end':
        return { epoch: service.end(nameIn(fields), context) };
      default:
        throw new InputError('step must be "begin", "raise", "sweep" or "end"');
    }
  }
}

/** @throws InputError */
function nameIn(fields: Readonly<Record<string, unknown>>): string {
  const { collection } = fields;
  if (typeof collection !== 'string' || !/^[\w-]{8,64}$/.test(collection))
    throw new InputError('collection must be a name of 8 to 64 letters, digits, "-" and "_"');
  return collection;
}

/** @throws InputError */
function numberIn(fields: Readonly<Record<string, unknown>>, name: string): number {
  const value = fields[name];
  if (!Number.isSafeInteger(value) || (value as number) < 0)
    throw new InputError(`${name} must be a whole number from 0 on`);
  return value as number;
}
