// The suite "explorer" of the mutations: makes the listed searches until one finds a violation, and names it in a line.
// Its argument is the id of the mutation, if there is one.
import { explore } from '../explore/explore.js';
import { cpuSeconds } from '../explore/search.js';
import { beyondTheModel, idsIn } from './harmless.js';
import { searches, SECONDS_MAX } from './searches.js';

const [, , id = ''] = process.argv;
// A minute would be spent in vain.
if (idsIn(beyondTheModel).includes(id)) process.exit(0);
const likely = searches.filter(({ finds }) => finds.includes(id));
const startedAt = cpuSeconds();
const limits = { depthMax: Infinity, cpuSecondsMax: startedAt + SECONDS_MAX, memoryBytesMax: 2 ** 32 };

for (const search of new Set([...likely, ...searches])) {
  const { finding, depth, states, end } = await explore({ ...search, ...limits });
  const seconds = (cpuSeconds() - startedAt).toFixed(1);
  const line = `search "${search.name}", depth ${finding?.depth ?? depth}, ${states} states, after ${seconds} s`;
  console.log(finding === undefined ? line : `FOUND ${finding.rule ?? ''}; ${line}`);
  if (finding !== undefined) process.exitCode = 1;
  if (finding !== undefined || end === 'time') break;
}
