import { type Principal, isAtLeast } from '../../config/tokensFile.js';
import type { NameSpace } from '../../protocol/records.js';
import type { HttpCall } from '../../wire/http/httpCall.js';
import { InputError } from '../../protocol/inputError.js';
import { sendLongJson, queryOf, answerError } from '../api/http/jsonCall.js';
import type { BrowseService } from '../service/browseService.js';
import type { RequestContext } from '../service/context.js';
import type { FolderPage, Permissions } from '../service/browseTypes.js';

type DataRoute = (
  query: URLSearchParams,
  context: RequestContext,
  call: HttpCall,
) => object | Promise<object>;

/** The routes that the data browser reads. */
export class DataRoutes {
  private readonly routes = new Map<string, DataRoute>([
    ['folder', (query, context) => this.folder(query, context)],
    ['record', (query, context) => this.service.record(nameSpaceIn(query), query.get('name') ?? '', context)],
    ['blocks', (query, context) => this.service.blocks(query.get('name') ?? '', context)],
    ['permissions', (_query, { principal }, call) => permissionsOf(principal, call)],
  ]);

  constructor(private readonly service: BrowseService) {}

  /** The paths below `/ui/`. */
  get paths(): string[] {
    return [...this.routes.keys()];
  }

  async send(call: HttpCall, path: string, principal: Principal): Promise<void> {
    try {
      const result = await this.routes.get(path)?.(queryOf(call), { principal, caller: call }, call);
      sendLongJson(call, result);
    } catch (error) {
      answerError(call, error);
    }
  }

  private folder(query: URLSearchParams, context: RequestContext): Promise<FolderPage> {
    const asked = {
      prefix: query.get('prefix') ?? '',
      after: query.get('after') ?? undefined,
      showsDeleted: query.get('deleted') === 'true',
    };
    return this.service.folder(nameSpaceIn(query), asked, context);
  }
}

function permissionsOf({ level, grants }: Principal, { request }: HttpCall): Permissions {
  return {
    mayWrite: request.headers.authorization === undefined || isAtLeast(level, 'write'),
    ...(grants.length > 0 && { mayReadAll: isAtLeast(level, 'read'), grants }),
  };
}

function nameSpaceIn(query: URLSearchParams): NameSpace {
  const of = query.get('of');
  if (of !== 'files' && of !== 'keys') throw new InputError('of must be "files" or "keys"');
  return of;
}
