import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../client/index.js';
import { onEachStopSignal } from '../../process/signals.js';
import { listedBriefly } from '../../util/format.js';
import { ChildCommand, type Ending, endingText } from '../data/child/childCommand.js';
import { CommandError, warn } from '../shared/command.js';
import { type CheckRules, followHealth, type Health } from './check.js';
import { reportFailedChange } from './failedChange.js';
import { type RegisteredKey, Registration } from './registration.js';
import type { RestartLock } from './restartLock.js';
import { changedNames, environmentWith, type Settings } from './variables.js';

/** The pause before a command that has exited is started with the same variables. */
const REPEAT_MS = 2_000;

export interface SupervisorRules extends Omit<CheckRules, 'check'> {
  readonly check?: string;
  readonly stopTimeout: number;
  readonly register?: readonly RegisteredKey[];
  readonly ttl: number;
}

/**
 * Runs the command until it ends for another reason than a restart.
 *
 * With a check, a restart is on trial until the program is proven, with whatever variables. Meanwhile the lock is kept, a
 * failure brings back the variables that have worked, and an exit does not end this process. So a change that leaves one
 * copy broken never reaches the next copy.
 */
export class Supervisor {
  private readonly command: ChildCommand;
  private working: Settings | undefined;
  private registrations: readonly Registration[] = [];
  /** Present while the command runs. Aborting it ends the checks. */
  private checks: AbortController | undefined;
  private isOnTrial = false;
  private isFailing = false;
  private isRestarting = false;
  private isStopping = false;
  private hasHungUp = false;

  /** @param settings those of the running command, or of the next one during a restart @throws CommandError */
  constructor(
    private readonly client: Client,
    private readonly lock: RestartLock | undefined,
    words: readonly string[],
    private readonly rules: SupervisorRules,
    private settings: Settings,
  ) {
    this.command = new ChildCommand(words, () => {
      this.isStopping = true;
      if (rules.check !== undefined) void this.deregister();
    });
  }

  /** Writes the registered keys or, if they must wait for the check, finds out whether it could. @throws ClientError, CommandError */
  async prepare(): Promise<void> {
    for (const registration of this.renewRegistrations())
      await (this.rules.check === undefined ? registration.begin() : registration.verify());
  }

  /** @throws CommandError */
  async run(): Promise<Ending> {
    const { command } = this;
    // Many programs reload on SIGHUP, and go on.
    onEachStopSignal((name) => {
      this.hasHungUp ||= name === 'SIGHUP';
      if (name === 'SIGHUP') command.forward(name);
      else command.stop(name);
    });
    for (;;) {
      const { settings } = this;
      const ending = await this.runOnce();
      if (ending === 'SIGHUP' && this.hasHungUp) return ending;
      if (this.mustStartAgain() && this.settings === settings) await sleep(REPEAT_MS);
      if (!this.mustStartAgain()) return ending;
    }
  }

  needsRestart({ variables }: Settings): boolean {
    return changedNames(this.settings.variables, variables).length > 0;
  }

  /** Restarts the command, unless it has these variables already. */
  apply(settings: Settings): void {
    const names = changedNames(this.settings.variables, settings.variables);
    if (names.length === 0) {
      if (this.working === this.settings) this.working = settings;
      this.settings = settings;
    } else if (this.isStopping)
      warn('the variables have changed, but the command is not restarted after a signal to stop');
    else {
      warn(`restarting the command after a change of ${listedBriefly(names)}`);
      // First variables that have not failed are better than none to return to.
      if (!this.isOnTrial && !this.isFailing) this.working ??= this.settings;
      this.isOnTrial = this.rules.check !== undefined;
      void this.restartWith(settings);
    }
  }

  releaseUnusedLock(): void {
    if (!this.isOnTrial) void this.lock?.release();
  }

  async deregister(): Promise<void> {
    await Promise.all(this.registrations.map((registration) => registration.end()));
  }

  private mustStartAgain(): boolean {
    return this.isRestarting && !this.isStopping;
  }

  private async runOnce(): Promise<Ending> {
    const { rules } = this;
    const { check } = rules;
    const env = environmentWith(this.settings.variables);
    const checks = new AbortController();
    this.checks = checks;
    this.isRestarting = false;
    this.isFailing = false;
    const running = this.command.run({ env, onOwnExit: (ending) => this.onOwnExit(ending) });
    if (check !== undefined)
      void followHealth({ ...rules, check }, env, checks.signal, (health) => this.onHealth(health));
    try {
      return await running;
    } catch (error) {
      if (!this.isOnTrial || !(error instanceof CommandError)) throw error;
      this.recoverFromExit(error.message);
      return error.exitCode;
    } finally {
      checks.abort();
      this.checks = undefined;
      if (check !== undefined) await this.deregister();
    }
  }

  private async restartWith(settings: Settings): Promise<void> {
    const { checks } = this;
    this.settings = settings;
    this.isRestarting = true;
    if (checks === undefined) return;
    checks.abort();
    if (this.rules.check !== undefined) await this.deregister();
    // The command may have exited meanwhile.
    if (this.checks === checks) this.command.terminate(this.rules.stopTimeout);
  }

  private onHealth(health: Health): void {
    switch (health.state) {
      case 'passing':
        if (this.isFailing) warn('the check passes now');
        this.isFailing = false;
        // Until the first variables are proven, there are no better ones.
        if (!this.isOnTrial) this.working ??= this.settings;
        if (this.isStopping) return;
        for (const registration of this.renewRegistrations()) void registration.maintain();
        return;
      case 'proven':
        this.working = this.settings;
        this.isOnTrial = false;
        this.releaseUnusedLock();
        return;
      case 'failing':
        this.isFailing = true;
        void this.deregister();
        if (!this.isStopping && !this.fallBack(health.problem))
          warn(`${health.problem}; the command keeps running${this.lockText}`);
    }
  }

  private onOwnExit(ending: Ending): void {
    if (!this.isOnTrial) return;
    // Children that the command has left behind may hold its port.
    this.command.terminate(this.rules.stopTimeout);
    this.recoverFromExit(`the command has ${endingText(ending)}`);
  }

  private recoverFromExit(problem: string): void {
    if (this.isRestarting || this.isStopping || this.fallBack(problem)) return;
    warn(`${problem}; it is started again${this.lockText}`);
    void this.restartWith(this.settings);
  }

  /** Returns whether there are better variables, with which the command is then restarted. */
  private fallBack(problem: string): boolean {
    const { working } = this;
    if (!this.isOnTrial || working === undefined || !this.needsRestart(working)) return false;
    void reportFailedChange(this.client, working, this.settings, problem);
    void this.restartWith(working);
    return true;
  }

  private get lockText(): string {
    return this.lock?.isHeld === true ? ', and the other copies do not restart until the check passes' : '';
  }

  private renewRegistrations(): readonly Registration[] {
    const { register = [], ttl } = this.rules;
    this.registrations = register.map((entry) => new Registration(this.client, entry, ttl));
    return this.registrations;
  }
}
