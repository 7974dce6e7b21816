// The paths of the other programs and the pages in the build output. The bundled program is located at
// `src/cli/program.js`, so these relative paths are valid in it only because this file is at the same depth.
import { fileURLToPath } from 'node:url';

export const mainProgram = fileURLToPath(new URL('../cli/main.js', import.meta.url));
export const monkeyProgram = fileURLToPath(new URL('../../chaos/main.js', import.meta.url));
export const historyCheckerProgram = fileURLToPath(new URL('../../chaos/history/main.js', import.meta.url));
export const graderProgram = fileURLToPath(new URL('../../chaos/grade/main.js', import.meta.url));
export const simulatorProgram = fileURLToPath(new URL('../../lab/sim/main.js', import.meta.url));
export const linkPlayerProgram = fileURLToPath(new URL('../../lab/openLink.js', import.meta.url));
export const commandWatchdogProgram = fileURLToPath(
  new URL('../cli/data/child/watchdogMain.js', import.meta.url),
);
export const levelDbModule = fileURLToPath(new URL('../../leveldb/index.cjs', import.meta.url));
export const raftPage = new URL('../../web/raft.html', import.meta.url);
export const dashboardFolder = new URL('../../web/ui/', import.meta.url);
