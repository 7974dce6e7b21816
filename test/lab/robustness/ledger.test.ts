import { expect } from 'chai';
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { GuaranteeViolation, FolderView, Ledger } from '../../../lab/robustness/workloads/folders/ledger.js';
import { stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';

describe('the ledger of two folders', () => {
  let view: FolderView;
  let ledger: Ledger;

  beforeEach(async () => {
    view = new FolderView(temporaryFolder());
    ledger = new Ledger();
    for (const name of ['one', 'two']) {
      writeFileSync(join(view.path, name), `text of ${name}`);
      ledger.wrote((await view.content(name)) ?? '', name);
    }
  });

  after(stopEverything);

  it('accepts content that a client moved to the trash, and reports content that is missing', async () => {
    const before = await view.files();
    const trash = join(view.path, '.surfstore', 'trash', '2026-11-29');
    mkdirSync(trash, { recursive: true });
    renameSync(join(view.path, 'one'), join(trash, 'one'));
    ledger.checkKept(before, await view.kept(), 'a sync');
    rmSync(join(view.path, 'two'));
    const kept = await view.kept();
    expect(() => ledger.checkKept(before, kept, 'a sync')).to.throw(
      GuaranteeViolation,
      /content of two is neither/,
    );
  });

  it('notices a changed byte, even when size and time of the file are as before', async () => {
    const files = await view.files();
    writeFileSync(join(view.path, 'one'), 'text of onE');
    expect((await view.files()).get('one')).not.to.equal(files.get('one'));
  });

  it('requires equal folders, with everything that no user removed and nothing else', async () => {
    const files = await view.files();
    const check =
      (...folders: readonly ReadonlyMap<string, string>[]) =>
      () =>
        ledger.checkEqual(folders);
    const without = new Map([...files].filter(([name]) => name !== 'two'));
    expect(check(files, files)).not.to.throw();
    expect(check(files, without)).to.throw(GuaranteeViolation, 'differ in two');
    expect(check(without, without)).to.throw(GuaranteeViolation, 'lost: two');
    ledger.release(files.get('two') ?? '');
    expect(check(without, without)).not.to.throw();
    const more = new Map([...files, ['three', 'ff']]);
    expect(check(more, more)).to.throw(GuaranteeViolation, 'nobody wrote the content of three');
  });
});
