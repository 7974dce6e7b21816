import { join } from 'node:path';
import { temporaryFolder } from '../cluster/cluster.js';
import { Program } from '../cluster/program.js';

/**
 * Compiles a program, by default the one in `go/NAME`, against etcd's Go client from Debian's golang-etcd-server-dev.
 * @returns the path of the executable, which `stopEverything` removes
 */
export async function buildGo(
  name: string,
  sources = join(import.meta.dirname, 'go', name),
): Promise<string> {
  const executable = join(temporaryFolder(), name);
  await new Program(['go', 'build', '-o', executable, '.'], {
    cwd: sources,
    env: { GO111MODULE: 'off', GOPATH: '/usr/share/gocode', CGO_ENABLED: '0' },
  }).output();
  return executable;
}
