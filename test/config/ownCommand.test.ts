import { expect } from 'chai';
import { join } from 'node:path';
import { toolCommand } from '../../lab/kit/toolCommand.js';
import { root } from '../../lab/cluster/program.js';

describe('the command that runs a tool again', () => {
  const clone = join(root, 'dist', 'chaos', 'main.js');

  it('is the script of npm in the root of a clone', () => {
    expect(toolCommand('chaos', clone, root)).to.equal('npm run chaos --');
  });

  it('is npx in an installed package, which has no such script', () => {
    const installed = '/app/node_modules/surfstore/dist/chaos/main.js';
    expect(toolCommand('chaos', installed, '/app')).to.equal('npx surfstore chaos');
  });

  it('is the program by its path anywhere else', () => {
    expect(toolCommand('chaos', '/my clone/dist/chaos/main.js', '/app')).to.equal(
      "node '/my clone/dist/chaos/main.js'",
    );
  });
});
