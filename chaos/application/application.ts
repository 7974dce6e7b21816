import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ApplicationRecord, ClientFaultKind, RunMs } from '../../lab/kit/runRecord.js';
import type { Prng } from '../../lab/kit/prng.js';
import { ClientFaults } from './clientFaults.js';
import { CommandOutput } from './commandOutput.js';
import { Endpoints } from './endpoints.js';
import { ShellCommand } from './shellCommand.js';

/** How long the command may still run after `--duration`, once all faults are healed. */
export const FINISH_MS = 10_000;

/** Settings for another cluster. The monkey's servers have neither TLS nor tokens. */
const FOREIGN_VARIABLES =
  /^(?:SURFSTORE_(?:CA|TOKEN)|ETCDCTL_(?:CACERT|CERT|KEY|USER|PASSWORD|DISCOVERY_SRV))$/;

export interface ApplicationSettings {
  readonly command: string;
  readonly faults: readonly ClientFaultKind[];
  /** See {@link Endpoints.open}. */
  readonly serverPorts: readonly (readonly number[])[];
  readonly logFile: string;
}

/** The command of `--run`, with the proxies through which it reaches the servers and the faults that they inject. */
export class Application {
  /** Resolves when the command has ended. */
  readonly ended: Promise<unknown>;
  private readonly output: CommandOutput;
  private readonly shell: ShellCommand;
  private readonly healed = new AbortController();

  private constructor(
    private readonly settings: ApplicationSettings,
    private readonly endpoints: Endpoints,
    private readonly faults: ClientFaults,
    now: () => RunMs,
  ) {
    this.output = new CommandOutput(settings.logFile, now);
    this.shell = new ShellCommand(settings.command, environmentFor(endpoints), (chunk) =>
      this.output.add(chunk),
    );
    this.ended = this.shell.ended;
    faults.start(endpoints.proxies, this.healed.signal);
  }

  static async start(settings: ApplicationSettings, prng: Prng, now: () => RunMs): Promise<Application> {
    const faults = new ClientFaults(settings.faults, prng, now);
    const endpoints = new Endpoints((call, caller) => faults.begin(call, caller));
    try {
      await endpoints.open(settings.serverPorts);
      return new Application(settings, endpoints, faults, now);
    } catch (error) {
      endpoints.close();
      throw error;
    }
  }

  get calls(): number {
    return this.faults.calls;
  }

  heal(): void {
    this.healed.abort();
  }

  /** Gives the command {@link FINISH_MS} to end, and then stops whatever is left of it. */
  async finish(interrupted: AbortSignal): Promise<ApplicationRecord> {
    const { settings, shell, faults, output } = this;
    const interruption = interrupted.aborted ? Promise.resolve() : once(interrupted, 'abort');
    const status = await Promise.race([
      shell.ended,
      interruption.then(() => 'interrupted'),
      sleep(FINISH_MS, 'timeout', { ref: false }),
    ]);
    await shell.stop();
    this.endpoints.close();
    return {
      command: settings.command,
      status,
      calls: faults.calls,
      writes: faults.writes,
      faults: faults.injected,
      output: output.lines,
      omittedLines: output.omittedLines,
    };
  }
}

function environmentFor({ addresses }: Endpoints): NodeJS.ProcessEnv {
  return {
    // Buffered output would appear in the report long after the fault that caused it.
    PYTHONUNBUFFERED: '1',
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !FOREIGN_VARIABLES.test(name))),
    SURFSTORE_CLUSTER: addresses.join(','),
    ETCDCTL_ENDPOINTS: addresses.map((address) => `http://${address}`).join(','),
  };
}
