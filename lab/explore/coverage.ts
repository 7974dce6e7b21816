import { Session, type Profiler } from 'node:inspector';
import { basename } from 'node:path';
import type { StepObserver } from './search.js';
import type { HostStep } from './space.js';

/** A piece of the core's code that some steps run and others do not. */
interface CoreBranch {
  /** Its file and function, and the beginning of its text. */
  readonly name: string;
  /** The number of transitions that ran it. */
  readonly count: number;
  /** The shortest trace that reaches it; undefined if no step ran it. */
  readonly words: readonly string[] | undefined;
}

/** The steps that ran the same pieces of code. */
interface Path {
  readonly scripts: readonly Profiler.ScriptCoverage[];
  count: number;
  first?: { readonly order: number; readonly words: readonly string[] };
}

const CORE_FILE = /\/src\/raft\/(?!status\.)\w+\.[jt]s$/;
const TEXT_CHARS = 70;

/**
 * Counts the branches of the core that a search executes, using V8's block coverage. The coverage is read after each
 * step of the production code, which makes a step about thirty times slower. Create this object before the first core,
 * because V8 counts blocks only in functions that it compiles afterwards.
 */
export class BranchCoverage implements StepObserver {
  private readonly session = new Session();
  private readonly paths: Path[] = [];
  private readonly numbers = new Map<string, number>();
  private visits = 0;

  constructor() {
    this.session.connect();
    this.ask('Profiler.enable');
    this.ask('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
  }

  readonly probe = (step: () => void): number => {
    this.take();
    step();
    const scripts = this.take();
    const key = JSON.stringify(scripts, (name, value: unknown) => (name === 'count' ? value !== 0 : value));
    const number = this.numbers.get(key) ?? this.paths.push({ scripts, count: 0 }) - 1;
    this.numbers.set(key, number);
    return number;
  };

  visit({ measured }: HostStep, way: () => readonly string[]): void {
    const path = this.paths[measured];
    if (path === undefined) return;
    this.visits += 1;
    path.count += 1;
    path.first ??= { order: this.visits, words: way() };
  }

  /** Ends the counting. The branches of all functions that ran, the rarest first. */
  branches(): CoreBranch[] {
    this.ask('Debugger.enable');
    const paths = this.paths.filter(({ count }) => count > 0);
    const branches = new Map<string, CoreBranch>();
    for (const { scriptId, url, functions } of paths.flatMap(({ scripts }) => scripts)) {
      for (const { functionName, ranges } of functions) {
        for (const { startOffset, endOffset } of ranges) {
          const key = `${scriptId} ${startOffset}`;
          if (branches.has(key)) continue;
          const { scriptSource } = this.ask('Debugger.getScriptSource', { scriptId }) as {
            scriptSource: string;
          };
          const text = scriptSource
            .slice(startOffset, endOffset)
            .replaceAll(/\/\/.*|\s+/g, ' ')
            .replaceAll(/ +/g, ' ')
            .trim();
          const through = paths.filter((path) => runs(path, scriptId, startOffset));
          const [first] = through.flatMap((path) => path.first ?? []).sort((a, b) => a.order - b.order);
          const name = `${basename(url).replace(/\.\w+$/, '')}, ${functionName || 'a callback'}: ${text.slice(0, TEXT_CHARS)}`;
          branches.set(key, {
            name,
            count: through.reduce((sum, { count }) => sum + count, 0),
            words: first?.words,
          });
        }
      }
    }
    this.session.disconnect();
    return [...branches.values()].sort((a, b) => a.count - b.count);
  }

  /** The counts since the last call. */
  private take(): Profiler.ScriptCoverage[] {
    const { result } = this.ask('Profiler.takePreciseCoverage') as Profiler.TakePreciseCoverageReturnType;
    return result.filter(({ url }) => CORE_FILE.test(url));
  }

  /** A session of this thread answers at once. */
  private ask(method: string, parameters: object = {}): unknown {
    let answer: unknown;
    this.session.post(method, parameters, (error, result) => (answer = error ?? result));
    if (answer instanceof Error) throw answer;
    return answer;
  }
}

/** V8 lists a block only where its count differs from that of the block around it, so the innermost one decides. */
function runs({ scripts }: Path, scriptId: string, offset: number): boolean {
  const { functions = [] } = scripts.find((script) => script.scriptId === scriptId) ?? {};
  const around = functions
    .flatMap(({ ranges }) => ranges)
    .filter(({ startOffset, endOffset }) => startOffset <= offset && offset < endOffset);
  const [innermost] = around.sort((a, b) => a.endOffset - a.startOffset - (b.endOffset - b.startOffset));
  return innermost !== undefined && innermost.count > 0;
}
