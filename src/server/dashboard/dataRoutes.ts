import { type Principal, isAtLeast } from '../../config/tokensFile.js';
import type { HttpCall } from '../../wire/http/httpCall.js';
import { sendLongJson, queryOf, answerError } from '../api/http/jsonCall.js';
import type { BrowseService } from '../service/browseService.js';
import type { RequestContext } from '../service/context.js';
import type { FolderPage, Permissions } from '../service/browseTypes.js';
import { checkSpace, checkVersionQuery } from '../service/revisionInput.js';

type DataRoute = (
  query: URLSearchParams,
  context: RequestContext,
  call: HttpCall,
) => object | Promise<object>;

/** The routes that the data browser reads. */
export class DataRoutes {
  private readonly routes = new Map<string, DataRoute>([
    ['folder', (query, context) => this.folder(query, context)],
    [
      'record',
      (query, context) => this.service.record(checkSpace(query.get('of')), query.get('name') ?? '', context),
    ],
    [
      'versions',
      (query, context) => this.service.versions(checkVersionQuery(Object.fromEntries(query)), context),
    ],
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
    return this.service.folder(checkSpace(query.get('of')), asked, context);
  }
}

function permissionsOf({ level, grants }: Principal, { request }: HttpCall): Permissions {
  return {
    mayWrite: request.headers.authorization === undefined || isAtLeast(level, 'write'),
    ...(grants.length > 0 && { mayReadAll: isAtLeast(level, 'read'), grants }),
  };
}
