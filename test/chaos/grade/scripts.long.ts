import { expect } from 'chai';
import { join } from 'node:path';
import { stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';
import { Program, root } from '../../../lab/cluster/program.js';

const servers = join(import.meta.dirname, 'servers');
const startOf = (server: string): string => `cd '${servers}' && exec python3 -B ${server} {config} {id}`;

describe('grade: the script of a failure reproduces it, but not on a correct server', function () {
  this.timeout(400_000);
  afterEach(stopEverything);

  for (const { server, id } of [
    { server: 'variants.py no-version-check', id: 'versions-checked' },
    { server: 'variants.py answers-on-followers', id: 'followers-refuse' },
    { server: 'variants.py acknowledges-before-commit', id: 'update-waits' },
    { server: 'variants.py loses-log-at-restore', id: 'keeps-all' },
    { server: 'variants.py exception-in-vote', id: 'third-elects' },
    { server: 'mistakes.py honest/votes-without-comparing-logs', id: 'nothing-lost' },
  ])
    it(`for ${server}`, async () => {
      const out = temporaryFolder();
      const flags = ['--out', out, '--only', id, '--start', startOf(server)];
      const grader = new Program([process.execPath, join(root, 'dist/chaos/grade/main.js'), ...flags]);
      expect(await grader.closed, grader.stdout + grader.stderr).to.equal(1);
      const script = ['python3', join(out, `reproduce-${id}.py`)];

      const broken = new Program(script);
      expect(await broken.closed, broken.stdout + broken.stderr).to.equal(1);
      expect(broken.stdout).to.match(/^REPRODUCED/m);

      const correct = new Program([...script, startOf('honest.py')]);
      expect(await correct.closed, correct.stdout + correct.stderr).to.equal(0);
      expect(correct.stdout).to.match(/^NOT REPRODUCED/m);
    });
});
