import { writeContent } from '../../../src/client/api/contents.js';
import { StoreRefusal } from '../../../src/client/cluster/httpBlocks.js';
import { ClientError } from '../../../src/client/index.js';
import { type MoveStore, tryMove } from '../../../src/client/api/move.js';
import { contentIn } from '../../../src/protocol/hashLists.js';
import { IGNORE_FILE } from '../../../src/protocol/treeNames.js';
import { MapCache } from '../../../src/sync/remote/mapCache.js';
import type { Prng } from '../../kit/prng.js';
import type { Trace } from '../trace.js';
import type { AttributeLedger } from './attributeLedger.js';
import { ClientProcess } from './clientProcess.js';
import { MemoryFileSystem } from './memoryFileSystem.js';
import { privateNameIn } from './privateModes.js';
import { randomRules } from './ruleFile.js';
import { SimStore, type StoreWorld } from './simStore.js';
import type { UserNames } from './simUser.js';

const PAUSE_MAX_MS = 1_500;
/** The author of this client's writes in the ledger. */
const AUTHOR = -1;

interface OtherWorld extends StoreWorld {
  readonly trace: Trace;
  readonly names: UserNames;
  readonly prefix: string;
  readonly attributes: AttributeLedger;
}

/** A client without a folder. It changes, deletes and reverts the ignore file, and moves private files in the store. */
export class OtherClient {
  readonly counts = { ruleChanges: 0, moves: 0 };
  isAtWork = false;
  private isOver = false;
  private readonly process: ClientProcess;
  private readonly store: SimStore;
  /** The texts to which the ignore file can be reverted. */
  private readonly history: string[] = [];

  constructor(
    private readonly world: OtherWorld,
    private readonly random: Prng,
  ) {
    const ignore = (): void => undefined;
    this.process = new ClientProcess(world.time, random.fork(1), {
      ...{ name: 'other', stepMaxMs: 2, lastStep: undefined, isDryRun: false },
      ...{ onStep: (step) => this.note(step), onForbidden: ignore, onLastStep: ignore },
    });
    const cache = new MapCache(new MemoryFileSystem(() => 0), world.prefix);
    this.store = new SimStore(this.process, world, random.fork(2), cache);
  }

  start(): void {
    const { world, random } = this;
    const actions = [
      ...(world.names.faultKinds.includes('storedRules') ? [() => this.changeRules()] : []),
      ...(world.names.faultKinds.includes('storedMoves') ? [() => this.move()] : []),
    ];
    if (actions.length === 0) return;
    world.time.after(PAUSE_MAX_MS * random.next(), () => {
      if (this.isOver) return;
      this.isAtWork = true;
      void random
        .pick(actions)()
        .catch((error: unknown) => {
          if (error instanceof ClientError || error instanceof StoreRefusal) this.note(error.message);
          else world.ledger.fail('a client does not fail by itself', String(error));
        })
        .then(() => {
          this.isAtWork = false;
          this.start();
        });
    });
  }

  stop(): void {
    this.isOver = true;
  }

  /** A revert of one file writes an earlier content as a new version. */
  async changeRules(): Promise<void> {
    const { world, random, store, history } = this;
    const text = random.pick([randomRules(world.names, random), null, random.pick([null, ...history])]);
    if (text !== null) history.push(text);
    const version = (new Map(world.ledger.files).get(IGNORE_FILE)?.version ?? 0) + 1;
    const name = world.prefix + IGNORE_FILE;
    this.note(`write the rules ${JSON.stringify(text)}`);
    const result = await writeContent(store, text === null ? [] : [Buffer.from(text)], (hashes, epoch) =>
      store.update({
        name,
        version,
        content: text === null ? null : hashes,
        request: this.process.newId(),
        epoch,
      }),
    );
    if (result === 'applied') this.counts.ruleChanges += 1;
  }

  private async move(): Promise<void> {
    const { ledger, attributes, names, prefix } = this.world;
    const { random, store } = this;
    const files = ledger.files.filter(
      ([name, { hashList }]) => privateNameIn(name) !== undefined && contentIn(hashList) !== null,
    );
    if (files.length === 0 || (await store.getFiles([])) === undefined) return;
    const [from] = random.pick(files);
    const folder = random.pick(['', '', ...names.folders.map((each) => `${each}/`)]);
    const to = `${folder}${privateNameIn(from) ?? ''} as ${this.process.newId()}`;
    let text: string | undefined;
    const moves: MoveStore = {
      storedBlocks: (hashes) => store.storedBlocks(hashes),
      putBlock: (hash, block) => store.putBlock(hash, block),
      getBlock: (hash) => store.getBlock(hash),
      getFiles: async (wanted) => (await store.getFiles(wanted)) ?? [],
      transact: (steps, epoch) => {
        text = ledger.textOf(steps.find(({ file }) => file === prefix + to)?.hashlist as string[]);
        return store.transact(steps, epoch);
      },
    };
    this.note(`move ${from} to ${to}`);
    if ((await tryMove(moves, prefix + from, prefix + to)) === undefined) return;
    this.counts.moves += 1;
    attributes.missed(from);
    if (text === undefined) return;
    ledger.moved(AUTHOR, from, to, text);
    // Its time may not have been published yet.
    attributes.cameBack(text);
  }

  private note(what: string): void {
    this.world.trace.note('other', null, [...Buffer.from(what)], () => `another client: ${what}`);
  }
}
