import { expect } from 'chai';
import fc from 'fast-check';
import {
  isEqual,
  noAttributes,
  type Attributes,
  formatLines,
  parseLines,
} from '../../src/protocol/attributeLines.js';
import {
  attributesWanted,
  mergeFile,
  mergeFolder,
  type KnownAttributes,
} from '../../src/sync/attributes/attributeMerge.js';

const VERSION = 3;

const received = { isAuthor: false, isModeSet: false };
const sent = { isAuthor: true, isModeSet: false };

/** One file in a folder whose file system holds what it can. */
class Holder {
  here: Attributes;
  known: KnownAttributes | undefined;

  constructor(
    mode: number,
    ms: number,
    private readonly tickMs: number,
    private readonly modes: number,
  ) {
    this.here = this.held({ mode, time: { ms, version: VERSION } });
  }

  change(changes: Attributes): void {
    this.here = this.held({ ...this.here, ...changes });
  }

  /** @returns the line that the store has afterwards */
  sync(theirs: Attributes): Attributes {
    const ours = attributesWanted(this.known, this.here);
    const isModeSet = this.known !== undefined && this.known.seen.mode !== this.here.mode;
    const base = this.known?.stored ?? noAttributes;
    const line = mergeFile(base, ours, theirs, { isAuthor: false, isModeSet });
    const { mode, time } = line;
    this.change({
      ...(isEqual(mode, ours.mode) ? {} : { mode }),
      ...(isEqual(time, ours.time) ? {} : { time }),
    });
    this.known = { stored: line, seen: { mode: this.here.mode, ms: this.here.time?.ms } };
    return line;
  }

  held({ mode = 0, time }: Attributes): Attributes {
    const ms = Math.floor((time?.ms ?? 0) / this.tickMs) * this.tickMs;
    return { mode: mode & this.modes, time: { ms, version: VERSION } };
  }
}

const modes = fc.constantFrom(0o644, 0o600, 0o755);
const times = fc.integer({ min: 1, max: 9 }).map((step) => step * 1_000 + 123);
const folder = fc.record({
  mode: modes,
  ms: times,
  tickMs: fc.constantFrom(1, 1, 2_000),
  modes: fc.constantFrom(0o777, 0o777, 0o700),
});
const steps = fc.array(
  fc.record({
    folder: fc.nat({ max: 2 }),
    what: fc.oneof(
      modes.map((mode) => ({ mode })),
      times.map((ms) => ({ time: { ms, version: VERSION } })),
      fc.constant(undefined),
    ),
  }),
  { maxLength: 12 },
);

describe('the merge of attributes', () => {
  it('ends with equal folders, as far as each can hold it, whatever was changed and synced in between', () => {
    const run = fc.property(fc.array(folder, { minLength: 3, maxLength: 3 }), steps, (drawn, doings) => {
      const holders = drawn.map(({ mode, ms, tickMs, modes: held }) => new Holder(mode, ms, tickMs, held));
      let line: Attributes = noAttributes;
      for (const { folder: at, what } of doings)
        if (what === undefined) line = holders[at]?.sync(line) ?? line;
        else holders[at]?.change(what);
      for (let pass = 0; pass < 2; pass += 1) for (const holder of holders) line = holder.sync(line);
      for (const holder of holders) {
        expect(holder.sync(line), 'nothing is left to do').to.deep.equal(line);
        expect(holder.here).to.deep.equal(holder.held(line));
      }
    });
    fc.assert(run, { numRuns: 5_000 });
  });

  it('keeps what one side alone has changed, be it the permissions or the time', () => {
    const run = fc.property(folder, folder, modes, times, (one, other, mode, ms) => {
      const a = new Holder(one.mode, one.ms, 1, 0o777);
      const b = new Holder(other.mode, other.ms, 1, 0o777);
      let line = b.sync(a.sync(noAttributes));
      line = a.sync(line);
      a.change({ mode });
      b.change({ time: { ms, version: VERSION } });
      for (const holder of [a, b, a]) line = holder.sync(line);
      expect([line, a.here, b.here]).to.deep.equal(Array(3).fill({ mode, time: { ms, version: VERSION } }));
    });
    fc.assert(run);
  });

  const at = (ms: number, version = VERSION): Attributes => ({ mode: ms, time: { ms, version } });

  it('of two changes takes the later one; without a base the time of the original, which is the earlier one', () => {
    expect(mergeFile(at(1), at(3), at(2), received)).to.deep.equal(at(3));
    expect(mergeFile(at(1), at(2), at(3), received)).to.deep.equal(at(3));
    expect(mergeFile(noAttributes, at(3), at(2), received)).to.deep.equal(at(2));
    expect(mergeFile(noAttributes, at(2), at(3), received)).to.deep.equal(at(2));
    expect(mergeFile(at(1), { ...at(1), mode: 7 }, { ...at(1), mode: 5 }, received)).to.deep.equal({
      ...at(1),
      mode: 5,
    });
  });

  it('keeps the time of whoever has sent the content until both agree about it', () => {
    expect(mergeFile(noAttributes, at(3), at(2), sent).time).to.deep.equal(at(3).time);
    expect(mergeFile(noAttributes, at(2), at(3), sent).time).to.deep.equal(at(2).time);
  });

  it('keeps what a user has set on a new file, whatever another folder has told about its copy', () => {
    const of = (mode: number): Attributes => ({ ...at(1), mode });
    const merged = (part: typeof sent, base = noAttributes): number | undefined =>
      mergeFile(base, of(0o755), of(0o640), part).mode;
    expect(merged({ isAuthor: true, isModeSet: true })).to.equal(0o755);
    expect(merged({ isAuthor: false, isModeSet: true }), 'set on the copy here').to.equal(0o755);
    expect(merged(sent), 'chosen for the other copy').to.equal(0o640);
    expect(merged(received)).to.equal(0o640);
    expect(merged({ isAuthor: false, isModeSet: true }, of(0o755)), 'set back').to.equal(0o640);
  });

  it('never takes the time of an older content for that of a newer one', () => {
    expect(mergeFile(at(5, 1), at(2, 2), at(9, 1), received).time).to.deep.equal({ ms: 2, version: 2 });
    expect(mergeFile(noAttributes, at(9, 2), at(5, 1), received)).to.deep.equal({
      mode: 5,
      time: { ms: 9, version: 2 },
    });
  });

  it('of a folder: a removal counts against what it has seen, and a change wins over it', () => {
    const old = 0o755;
    const other = 0o700;
    expect(mergeFolder(old, undefined, old)).to.equal(undefined);
    expect(mergeFolder(old, old, undefined)).to.equal(undefined);
    expect(mergeFolder(old, undefined, other)).to.equal(other);
    expect(mergeFolder(old, other, undefined)).to.equal(other);
    expect(mergeFolder(undefined, other, undefined)).to.equal(other);
    expect(mergeFolder(old, 0o711, other)).to.equal(other);
    expect(mergeFolder(undefined, 0o750, 0o705), 'made by two').to.equal(0o700);
  });
});

describe('the lines of attributes', () => {
  it('are read as they were written, whatever the names', () => {
    const names = fc.string({
      minLength: 1,
      maxLength: 8,
      unit: fc.constantFrom('a', 'ü', ' ', '-', '7', 'Z'),
    });
    const line = fc.record({
      mode: fc.option(fc.nat(0o777), { nil: undefined }),
      ms: fc.nat(),
      version: fc.nat(),
    });
    const run = fc.property(
      fc.dictionary(names, line),
      fc.constantFrom('', 'docs/deep'),
      (drawn, directory) => {
        const lines = new Map(
          Object.entries(drawn)
            .filter(([name]) => !name.endsWith(' '))
            .map(([name, { mode, ms, version }]) => [
              directory === '' ? name : `${directory}/${name}`,
              { mode, time: { ms, version } },
            ]),
        );
        const parsed = parseLines(formatLines(lines), directory);
        expect(parsed.ignored).to.deep.equal([]);
        expect(new Map([...parsed.lines].sort())).to.deep.equal(new Map([...lines].sort()));
      },
    );
    fc.assert(run);
  });
});
