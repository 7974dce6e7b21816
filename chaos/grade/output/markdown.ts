import {
  costText,
  failuresByCost,
  notesOf,
  pointsText,
  remarksOf,
  rulesOf,
  statusWords,
  type GradeResult,
} from '../result.js';

/** The result as Markdown, to be sent to a student. */
export function gradeMarkdown(result: GradeResult): string {
  const { name, points, pointsMax, rows } = result;
  const lines = [`# ${plain(name)}: ${pointsText(points)} of ${pointsText(pointsMax)}`, ''];
  for (const note of notesOf(result)) lines.push(`- ${cell(note)}`);
  for (const { id: part, title, points: earned, pointsMax: most } of result.parts) {
    lines.push('', `## ${title}: ${pointsText(earned)} of ${pointsText(most)}`, '');
    lines.push('| | assertion | points | what was seen |', '| --- | --- | --- | --- |');
    for (const row of rows.filter(({ assertion }) => assertion.part === part)) {
      const seen = [row.summary, ...remarksOf(row)].join(' ');
      lines.push(
        `| ${statusWords[row.status]} | ${row.assertion.title} | ${pointsText(row.points)} of ${pointsText(row.pointsMax)} | ${cell(seen)} |`,
      );
    }
  }
  const failed = failuresByCost(result);
  if (failed.length > 0) lines.push('', '## What failed, call by call', '');
  for (const row of failed) {
    const { assertion, summary, details } = row;
    lines.push(
      `### Must hold: ${assertion.title}`,
      '',
      [plain(summary), costText(row, result) ?? []].flat().join(' '),
      '',
      `From the assignment: *${assertion.source}*`,
      '',
    );
    if (details.length > 0) lines.push('```text', ...details.map(fenced), '```', '');
    if (row.rules !== undefined) lines.push(...rulesOf(row), '');
    lines.push('Reproduce it with Python:', '', '```python', result.preamble, assertion.python, '```', '');
  }
  return `${lines.join('\n').trimEnd()}\n`;
}

function plain(text: string): string {
  return text.replace(/([\\`*_<>[\]])/g, '\\$1');
}

function cell(text: string): string {
  return plain(text).replaceAll('|', '\\|').replaceAll('\n', ' ');
}

function fenced(line: string): string {
  return line.replaceAll('```', "'''").replace(/\p{Cc}/gu, ' ');
}
