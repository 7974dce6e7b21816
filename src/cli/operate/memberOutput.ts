// The formats of `member list`.
import type { ClusterMembers } from '../../client/index.js';
import { memberIn } from '../../client/api/memberChanges.js';
import { placeholderFor } from '../../config/placeholder.js';
import { CommandError, terminalText } from '../shared/command.js';
import { coloured, table } from '../shared/table.js';

export function membersTable(view: ClusterMembers): string {
  const { members, leader } = view;
  const rows = members.map(({ id, address, state, directory }) => [
    String(id),
    terminalText(address),
    id === leader ? coloured('green', `${state}, leader`) : state,
    terminalText(directory),
  ]);
  const problems = members.flatMap(({ id, problem }) => (problem === '' ? [] : `server ${id}: ${problem}`));
  const lines = [...problems, sourceOf(view)].map((line) => terminalText(line));
  return [table(['ID', 'ADDRESS', 'STATE', 'DIRECTORY'], rows), ...lines].join('\n');
}

function sourceOf({ index, cluster, server, leader, isCommitted }: ClusterMembers): string {
  if (index === 0)
    return `the cluster has no configuration: these are the servers in the file of server ${server}`;
  const doubt = isCommitted ? '' : ', not known to be committed';
  const source = server === leader ? '' : `, according to server ${server}, which does not lead`;
  return `configuration ${index} of cluster ${cluster}${doubt}${source}`;
}

/** @throws CommandError if the address of a member is not known */
export function clusterFileOf(view: ClusterMembers): string {
  const size = (view.members.at(-1)?.id ?? 0) + 1;
  const lines = Array.from({ length: size }, (_line, id) => {
    const address = memberIn(view, id)?.address;
    if (address === '')
      throw new CommandError(
        `server ${view.server} knows no address of server ${id}: give it one with surfstore member move ${id}`,
      );
    return `metadata${id}: ${address ?? `${placeholderFor(id)} # not a member`}`;
  });
  return [`M: ${size}`, ...lines].join('\n');
}
