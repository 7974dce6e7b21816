import { blocksOf, readPages } from './markdown.js';
import { OPERATING, SHELLS, Workplace } from './session.js';

/** A dozen restarts, and three waits for the servers to read their certificates. */
const PAGE_MS = 600_000;

describe('documents: the pages for operators', function () {
  this.timeout(PAGE_MS + 10_000);

  for (const shell of SHELLS)
    it(`can be typed into ${shell.name} as written, with the commands of the systemd unit`, async function () {
      if (process.platform !== 'linux' || !shell.isInstalled) this.skip();
      const blocks = OPERATING.flatMap((page) => readPages().filter(({ path }) => path === page))
        .flatMap(blocksOf)
        .filter(({ language, notRun }) => language !== '' && notRun === undefined);
      const place = await Workplace.make(shell);
      try {
        place.pretendToBeMachine();
        await place.run(blocks, PAGE_MS);
      } finally {
        place.remove();
      }
    });
});
