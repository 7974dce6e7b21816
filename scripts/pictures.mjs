// Makes the pictures of docs/images. Without arguments it lists them.
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Command, InvalidArgumentError } from 'commander';
import { takeDashboard } from './pictures/dashboard.mjs';
import { drawLeaderLost } from './pictures/leaderLost.mjs';
import { takeRaftPage } from './pictures/raft.mjs';
import { openPage, withBrowser } from './fixtures.mjs';

const images = join(import.meta.dirname, '..', 'docs', 'images');

function pixels(text) {
  if (!/^[1-9]\d*$/.test(text))
    throw new InvalidArgumentError('Give a whole number of pixels, such as 1280.');
  return Number(text);
}

const program = new Command('node scripts/pictures.mjs').description(
  'Makes the pictures of docs/images, after npm run build. Uses /usr/bin/chromium, or the program that CHROMIUM names.',
);

program
  .command('leader-lost')
  .description('five servers lose their leader twice, while a client writes')
  .argument('[out]', 'an SVG file', join(images, 'leader-lost.svg'))
  .action(drawLeaderLost);

program
  .command('dashboard')
  .description('the dashboard of five servers whose leader has crashed')
  .argument('[out]', 'a PNG file', join(images, 'dashboard.png'))
  .option('--dark', 'in dark colours')
  .option('--width <pixels>', 'of the window', pixels, 1360)
  .action(takeDashboard);

program
  .command('raft')
  .description('the Raft page: its tour, a partition, a lost write, and a cluster taken from a dashboard')
  .argument('[folder]', 'for the PNG files', images)
  .action(takeRaftPage);

program
  .command('page')
  .description('any HTML file, such as the report of a chaos run')
  .argument('<page>', 'an HTML file')
  .argument('<out>', 'a PNG file')
  .option('--dark', 'in dark colours')
  .option('--width <pixels>', 'of the window', pixels)
  .option('--height <pixels>', 'of the picture (default: the whole page)', pixels)
  .action((page, path, window) =>
    withBrowser(async (browser) => {
      const tab = await openPage(browser, pathToFileURL(resolve(page)).href, window);
      await tab.screenshot({ path, fullPage: window.height === undefined });
    }),
  );

await program.parseAsync();
