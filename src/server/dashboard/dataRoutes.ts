import { type Principal, isAtLeast } from '../../config/tokensFile.js';
import { readQuery } from '../../protocol/binaryNames.js';
import type { HttpCall } from '../../wire/http/httpCall.js';
import { sendLongJson, answerError } from '../api/http/jsonCall.js';
import type { BrowseService } from '../service/browseService.js';
import type { RequestContext } from '../service/context.js';
import type { FolderPage, Permissions } from '../service/browseTypes.js';
import { checkSpace, checkVersionQuery, checkActivityQuery, optional } from '../service/revisionInput.js';

type DataRoute = (
  query: ReadonlyMap<string, string>,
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
    [
      'activity',
      (query, context) =>
        this.service.activity(
          checkActivityQuery({ ...Object.fromEntries(query), limit: optional(query.get('limit'), Number) }),
          context,
        ),
    ],
    ['leases', (query, context) => this.service.leases(query.get('filter') ?? '', context)],
    ['blocks', (query, context) => this.service.blocks(query.get('name') ?? '', context)],
    [
      'permissions',
      (_query, { principal }, call) => ({ ...permissionsOf(principal, call), cluster: this.clusterName }),
    ],
  ]);

  constructor(
    private readonly service: BrowseService,
    private readonly clusterName?: string,
  ) {}

  /** The paths below `/ui/`. */
  get paths(): string[] {
    return [...this.routes.keys()];
  }

  async send(call: HttpCall, path: string, principal: Principal): Promise<void> {
    try {
      const query = readQuery(call.request.url?.replace(/^[^?]*\??/, '') ?? '');
      const result = await this.routes.get(path)?.(query, { principal, caller: call }, call);
      sendLongJson(call, result);
    } catch (error) {
      answerError(call, error);
    }
  }

  private folder(query: ReadonlyMap<string, string>, context: RequestContext): Promise<FolderPage> {
    const asked = {
      prefix: query.get('prefix') ?? '',
      after: query.get('after'),
      showsDeleted: query.get('deleted') === 'true',
    };
    return this.service.folder(checkSpace(query.get('of')), asked, context);
  }
}

function permissionsOf({ level, grants, author }: Principal, { request }: HttpCall): Permissions {
  return {
    author,
    mayWrite: request.headers.authorization === undefined || isAtLeast(level, 'write'),
    ...(grants.length > 0 && { mayReadAll: isAtLeast(level, 'read'), grants }),
  };
}
