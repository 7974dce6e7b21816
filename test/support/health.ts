import type { ExitStatus } from '../../lab/cluster/program.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';

/** Runs `surfstore health`; `text` is its stdout followed by its stderr. */
export async function health(
  config: string,
  flags: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
): Promise<{ status: ExitStatus; text: string }> {
  const program = callSurfstore(['health', config, ...flags], { env });
  return { status: await program.closed, text: program.stdout + program.stderr };
}
