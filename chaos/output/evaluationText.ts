import { majorityOf } from '../../src/raft/config.js';
import { listed } from '../../src/util/format.js';
import { seconds } from '../format.js';
import type { SeenStatus } from '../calls/answers.js';
import type { Note } from '../notes.js';
import type { RunRecord } from '../../lab/kit/runRecord.js';

type Statuses = Extract<Note, { kind: 'statuses' }>;

/** The evaluation as Markdown: statuses, calls, and in each table the changes since the one before. */
export function evaluationText(record: RunRecord, notes: readonly Note[]): string {
  const { servers, startedAt, command, shows } = record;
  const parts = [
    '# Evaluation',
    wrapped(`${shows} They are shut down by \`crash\`, so they still answer \`status\`.`),
    `${servers.length} servers, ${startedAt}. Run again:`,
    '<!-- not run: it takes half a minute -->',
    `\`\`\`sh\n${command}\n\`\`\``,
  ];
  let before: Statuses | undefined;
  for (const note of notes) {
    if (note.kind === 'call') {
      parts.push(callText(note));
      continue;
    }
    parts.push(`## ${note.title}`, note.about, statusTable(note), meaning(note, before).join('\n'));
    before = note;
  }
  return `${parts.join('\n\n')}\n`;
}

function callText({ call, outcome, server, at }: Extract<Note, { kind: 'call' }>): string {
  const whom = server === null ? '' : ` (server ${server} was asked last)`;
  return wrapped(`\`${call}\` at ${seconds(at, 1)}${whom}: **${outcome}**`);
}

const LINE_CHARS_MAX = 100;

/** Breaks a paragraph into lines at its spaces. */
function wrapped(paragraph: string): string {
  const lines: string[] = [];
  let line = '';
  for (const word of paragraph.split(' ')) {
    if (line !== '' && line.length + 1 + word.length > LINE_CHARS_MAX) {
      lines.push(line);
      line = word;
    } else line = line === '' ? word : `${line} ${word}`;
  }
  return [...lines, line].join('\n');
}

function statusTable({ statuses }: Statuses): string {
  const rows = statuses.map((status, server) => {
    if (status === undefined) return `| ${server} | no answer | | | | | | |`;
    const { role, crashed, term, leader, votedFor, commitIndex, lastApplied, lastIndex } = status;
    const state = crashed ? 'crashed' : role;
    if (status.isPartial)
      return `| ${server} | ${state === 'follower' ? 'not the leader' : state} | | | | | | |`;
    const cells = [server, state, term, known(leader), known(votedFor), lastIndex, commitIndex, lastApplied];
    return `| ${cells.join(' | ')} |`;
  });
  return [
    '| server | role | term | leader | voted for | last index | commit index | applied |',
    '| --- | --- | --- | --- | --- | --- | --- | --- |',
    ...rows,
  ].join('\n');
}

function meaning(now: Statuses, before: Statuses | undefined): string[] {
  const up = upIn(now);
  const leader = leaderIn(now);
  const termNow = Math.max(0, ...up.map(({ term }) => term));
  const isPartial = now.statuses.some((status) => status?.isPartial);
  const lines = [
    leader === undefined
      ? `- There is no leader: ${up.length} of ${now.statuses.length} servers are up, and a majority is ${majorityOf(now.statuses.length)}.`
      : `- Server ${leader} is the leader${isPartial ? '' : ` of term ${now.statuses[leader]?.term ?? '?'}`}; ${up.length} of ${now.statuses.length} servers are up.`,
  ];
  if (isPartial) return lines;
  if (before !== undefined) {
    const earlier = leaderIn(before);
    const termBefore = Math.max(0, ...upIn(before).map(({ term }) => term));
    if (termNow !== termBefore)
      lines.push(`- The term went from ${termBefore} to ${termNow}: there was an election.`);
    else if (earlier === leader)
      lines.push(`- The term and the leader are unchanged: there was no election.`);
    else
      lines.push(
        `- The term is unchanged: a candidate raises it only once a majority would vote for it (pre-vote).`,
      );
  }
  const commits = new Set(up.map(({ commitIndex }) => commitIndex));
  if (commits.size === 1)
    lines.push(`- All servers that are up have committed up to entry ${[...commits].join()}.`);
  else lines.push(`- The servers that are up have committed up to different entries: some are catching up.`);
  const behind = now.statuses.flatMap((status, server) =>
    status?.crashed === true && status.commitIndex < Math.max(...commits) ? [server] : [],
  );
  if (behind.length > 0)
    lines.push(
      `- Lagging behind, because a crashed server accepts no entries: ${behind.length === 1 ? 'server' : 'servers'} ${listed(behind)}.`,
    );
  return lines;
}

function upIn({ statuses }: Statuses): SeenStatus[] {
  return statuses.filter((status) => status !== undefined).filter(({ crashed }) => !crashed);
}

function leaderIn({ statuses }: Statuses): number | undefined {
  const place = statuses.findIndex((status) => status?.role === 'leader' && !status.crashed);
  return place === -1 ? undefined : place;
}

function known(server: number): string {
  return server === -1 ? 'none' : String(server);
}
