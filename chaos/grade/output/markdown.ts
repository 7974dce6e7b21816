import {
  costText,
  failuresByCost,
  hasScore,
  isRepetition,
  notesOf,
  onlyFlagOf,
  pointsText,
  remarksOf,
  rulesOf,
  statusWords,
  triedText,
  type GradeResult,
} from '../result.js';
import type { Row } from '../score.js';
import { obstacleText, scriptFileOf } from '../script/script.js';
import { evidenceLines } from './evidenceText.js';

/** The result as Markdown, to be sent to a student. */
export function gradeMarkdown(result: GradeResult): string {
  const { name, points, pointsMax, rows } = result;
  const score = hasScore(result) ? `${pointsText(points)} of ${pointsText(pointsMax)}` : 'no score';
  const lines = [`# ${plain(name)}: ${score}`, ''];
  for (const note of [triedText(result) ?? [], notesOf(result)].flat()) lines.push(`- ${cell(note)}`);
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
    const { assertion, summary } = row;
    lines.push(
      `### Must hold: ${assertion.title}`,
      '',
      [plain(summary), costText(row, result) ?? []].flat().join(' '),
      '',
      `From the assignment: *${assertion.source}*`,
      '',
    );
    lines.push(...(isRepetition(row) ? [...remarksOf(row).map(plain), ''] : evidenceOf(row)));
  }
  return `${lines.join('\n').trimEnd()}\n`;
}

function evidenceOf(row: Row): string[] {
  const evidence = evidenceLines(row);
  const rules = rulesOf(row);
  return [
    ...(evidence.length === 0 ? [] : ['```text', ...evidence.map(fenced), '```', '']),
    ...(rules.length === 0 ? [] : [...rules, '']),
    ...scriptLines(row),
  ];
}

function scriptLines({ script, assertion: { id }, ...result }: Row): string[] {
  if (script === undefined) return [];
  if ('obstacle' in script) return [plain(obstacleText(script.obstacle, onlyFlagOf(id, result))), ''];
  const heading = `To reproduce it, run \`${scriptFileOf(id)}\` with Python in the folder of your server. Its steps:`;
  return [heading, '', '```python', ...script.steps.map(fenced), '```', ''];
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
