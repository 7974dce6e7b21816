import { stopEverything } from './cluster.js';
import { killPrograms } from './program.js';

/** Exit code of a program that was interrupted, as shells report it for SIGINT. */
const INTERRUPTED = 130;

/** Runs a program that starts servers: none of them outlives it, even when it fails or is interrupted. */
export async function runAndCleanUp(program: () => Promise<void>): Promise<void> {
  let interrupt = (): void => undefined;
  const interrupted = new Promise<'interrupted'>((resolve) => {
    interrupt = () => resolve('interrupted');
  });
  // A signal can arrive twice, through the process group and from the parent. Only a second Ctrl-C ends the clean-up.
  process.once('SIGINT', interrupt).on('SIGTERM', interrupt).on('SIGHUP', interrupt);
  try {
    const outcome = await Promise.race([program(), interrupted]);
    if (outcome === 'interrupted') process.exitCode = INTERRUPTED;
  } finally {
    // An interrupted program may start more processes while the first ones are killed.
    await killPrograms().finally(stopEverything).catch(console.error);
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.off(signal, interrupt);
  }
  // An interrupted program may wait for servers that are gone.
  if (process.exitCode === INTERRUPTED) process.exit();
}
