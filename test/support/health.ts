import { surfstore, type ExitStatus } from '../../lab/cluster/program.js';

/** Runs `surfstore health`; `text` is its stdout followed by its stderr. */
export async function health(
  config: string,
  flags: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
): Promise<{ status: ExitStatus; text: string }> {
  const program = surfstore(['health', config, ...flags], { env });
  return { status: await program.closed, text: program.stdout + program.stderr };
}
