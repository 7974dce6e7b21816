// Frames of the page that runs Raft, measured by Chromium's own tracing: node scripts/frames.mjs [SECONDS], after npm run build.
// Prints, for five servers at normal speed and for ten at ten times that, the time between frames and the time of the page's script
// in each.
import { fileURLToPath } from 'node:url';
import { quantile } from '../dist/src/util/format.js';
import { openPage, raftPage, withBrowser } from './fixtures.mjs';

const SECONDS = Number(process.argv[2] ?? 10);
const WARM_UP_MS = 2_000;

await withBrowser(async (browser) => {
  console.log(`Chromium ${browser.version()}, ${SECONDS} s each, ${fileURLToPath(raftPage)}`);
  for (const [servers, speed] of [
    [5, 1],
    [10, 10],
  ])
    console.log(await measure(browser, servers, speed));
});

async function measure(browser, servers, speed) {
  const tab = await openPage(browser, raftPage);
  await tab.getByRole('button', { name: 'I know Raft' }).click();
  await tab.getByRole('button', { name: 'More' }).click();
  await tab.getByRole('combobox', { name: /^Servers/ }).selectOption(String(servers));
  await tab.getByRole('button', { name: 'Close' }).click();
  await tab.getByRole('combobox', { name: /^Speed/ }).selectOption(String(speed));
  await tab.getByRole('button', { name: '▶ Play' }).click();
  await tab.waitForTimeout(WARM_UP_MS);
  await browser.startTracing(tab, {
    categories: ['devtools.timeline', 'disabled-by-default-devtools.timeline.frame'],
  });
  await tab.waitForTimeout(SECONDS * 1000);
  const { traceEvents } = JSON.parse((await browser.stopTracing()).toString());
  await tab.close();
  const drawn = traceEvents
    .filter(({ name }) => name === 'DrawFrame')
    .map(({ ts }) => ts / 1000)
    .sort((a, b) => a - b);
  const between = drawn.slice(1).map((at, place) => at - drawn[place]);
  const scripts = traceEvents
    .filter(({ name }) => name === 'FireAnimationFrame')
    .map(({ dur = 0 }) => dur / 1000);
  const ascending = (values) => values.toSorted((a, b) => a - b);
  const text = (values, share) => `${quantile(ascending(values), share).toFixed(1)} ms`;
  return (
    `${servers} servers, ${speed}x: ${drawn.length} frames; between two of them ${text(between, 0.5)} (median), ` +
    `${text(between, 0.95)} (95 %); script ${text(scripts, 0.5)} (median), ${text(scripts, 0.95)} (95 %)`
  );
}
