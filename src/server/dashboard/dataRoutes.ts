import { type Principal, isAtLeast } from '../../config/tokensFile.js';
import { optional, checkWord } from '../../protocol/argumentChecks.js';
import { type Attribution, authorText } from '../../protocol/authors.js';
import { readQuery } from '../../protocol/binaryNames.js';
import { checkMembers } from '../../protocol/operations/members.js';
import { OPERATIONS } from '../../protocol/operations/operations.js';
import type { NameSpace } from '../../protocol/records.js';
import type { HttpCall } from '../../wire/http/httpCall.js';
import { sendLongJson, answerError } from '../api/http/jsonCall.js';
import type { BrowseService } from '../service/browseService.js';
import type { RequestContext } from '../service/context.js';
import type { FolderPage, Permissions } from '../service/browseTypes.js';
import { searchedForm } from '../service/folders.js';
import { activityQueryOf, versionQueryOf } from '../service/historyService.js';

type DataRoute = (
  query: ReadonlyMap<string, string>,
  context: RequestContext,
  call: HttpCall,
) => object | Promise<object>;

/** The routes that the data browser reads. */
export class DataRoutes {
  private readonly routes = new Map<string, DataRoute>([
    ['folder', (query, context) => this.folder(query, context)],
    ['record', (query, context) => this.service.record(spaceIn(query), query.get('name') ?? '', context)],
    [
      'versions',
      (query, context) =>
        this.service.versions(
          versionQueryOf(checkMembers(OPERATIONS.getVersions.members, Object.fromEntries(query))),
          context,
        ),
    ],
    ['activity', (query, context) => this.activity(query, context)],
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

  /** The page's filters match any part of what its table shows as the author and the note. */
  private activity(query: ReadonlyMap<string, string>, context: RequestContext): Promise<object> {
    const given = { ...Object.fromEntries(query), limit: optional(query.get('limit'), Number) };
    const wantedAuthor = searchedForm(query.get('author') ?? '');
    const wantedNote = searchedForm(query.get('note') ?? '');
    const isShown = ({ author, note = '' }: Attribution): boolean =>
      searchedForm(authorText(author)).includes(wantedAuthor) && searchedForm(note).includes(wantedNote);
    const asked = activityQueryOf(checkMembers(OPERATIONS.getActivity.members, given));
    return this.service.activity(
      wantedAuthor + wantedNote === '' ? asked : { ...asked, matches: isShown },
      context,
    );
  }

  private folder(query: ReadonlyMap<string, string>, context: RequestContext): Promise<FolderPage> {
    const asked = {
      prefix: query.get('prefix') ?? '',
      after: query.get('after'),
      search: query.get('search') ?? '',
      showsDeleted: query.get('deleted') === 'true',
    };
    return this.service.folder(spaceIn(query), asked, context);
  }
}

function spaceIn(query: ReadonlyMap<string, string>): NameSpace {
  return checkWord('of', query.get('of'), ['files', 'keys']);
}

function permissionsOf({ level, grants, author }: Principal, { request }: HttpCall): Permissions {
  return {
    author,
    mayWrite: request.headers.authorization === undefined || isAtLeast(level, 'write'),
    ...(grants.length > 0 && { mayReadAll: isAtLeast(level, 'read'), grants }),
  };
}
