import { expect } from 'chai';
import { manyFiles, twoMachines, type Machine } from '../../sync/machines.js';
import type { MemoryStore } from '../../sync/memoryStore.js';

for (const profile of ['classic', 'tree'] as const)
  describe(`a ${profile} folder whose store forgets deleted files`, () => {
    let store: MemoryStore;
    let a: Machine;
    let b: Machine;
    const safetyChecksOf = async (machine: Machine): Promise<string[]> =>
      (await machine.sync()).failedChecks.map(({ kind }) => kind);
    const textOf = ({ files }: Machine, name: string): string | undefined => files.all().get(name);

    /** Folder `a` deletes these files, and the store forgets them; `b` is away. */
    async function deleteAndForget(...names: readonly string[]): Promise<void> {
      for (const name of names) store.write(name, null);
      await a.sync({ allowed: new Set(['mass-deletion']) });
      store.forget();
    }

    /** Two syncs, which fail no safety check and skip no file; the second finds nothing to do with a file. */
    async function settles(machine: Machine): Promise<void> {
      expect(await machine.left()).to.deep.equal({});
      const { operations, failedChecks } = await machine.sync();
      expect([operations.filter(({ kind }) => kind !== 'sendAttributes'), failedChecks]).to.deep.equal([
        [],
        [],
      ]);
    }

    beforeEach(async () => {
      ({ store, a, b } = await twoMachines(profile, { kept: 'stays', old: 'goes' }));
    });

    it('drops its own record of the deletion', async () => {
      await deleteAndForget('old');
      await settles(a);
      expect(textOf(a, '.surfstore/base')).not.to.include('"old"');
    });

    it('deletes its copy when it has missed the deletion', async () => {
      await deleteAndForget('old');
      await settles(b);
      expect([textOf(b, 'old'), store.read('old'), b.trash]).to.deep.equal([
        undefined,
        undefined,
        { old: 'goes' },
      ]);
    });

    it('does so when nothing is left in the store', async () => {
      await deleteAndForget('old', 'kept');
      await settles(b);
      expect([textOf(b, 'kept'), store.read('kept')]).to.deep.equal([undefined, undefined]);
    });

    it('sends a copy that it has edited', async () => {
      await deleteAndForget('old');
      b.write({ old: 'edited meanwhile' });
      await settles(b);
      expect(store.read('old')).to.equal('edited meanwhile');
    });

    it('takes a new file of that name, though its version is not higher', async () => {
      await deleteAndForget('old');
      store.write('old', 'new life');
      for (const machine of [a, b]) {
        await settles(machine);
        expect(textOf(machine, 'old')).to.equal('new life');
      }
    });

    it('deletes its copy of a file that it ignored at the first sync after that', async () => {
      await deleteAndForget('old');
      await b.sync({ isIgnored: (name) => name === 'old' });
      await settles(b);
      expect([textOf(b, 'old'), store.read('old')]).to.deep.equal([undefined, undefined]);
    });

    it('does not send an open deletion again, which would hit a new file', async () => {
      await b.files.remove('old');
      store.before = (call) => (call.startsWith('update old') ? Promise.reject(new Error('cut')) : undefined);
      await b.sync().catch(() => undefined);
      store.before = () => undefined;
      await deleteAndForget('old');
      store.write('old', 'new life');
      await settles(b);
      expect([textOf(b, 'old'), store.read('old')]).to.deep.equal(['new life', 'new life']);
    });

    it('still stops before it deletes most of its files', async () => {
      const files = manyFiles(12, 'f');
      b.write(files);
      await b.sync();
      await deleteAndForget(...Object.keys(files));
      expect(await safetyChecksOf(b)).to.deep.equal(['mass-deletion']);
    });

    describe('still stops when the store has lost a file', () => {
      it('and has forgotten nothing since', async () => {
        await deleteAndForget('old');
        await b.sync();
        store.lists.delete('kept');
        expect(await safetyChecksOf(b)).to.have.lengthOf(1);
        expect(textOf(b, 'kept')).to.equal('stays');
      });

      it('of a higher version than any that it has forgotten', async () => {
        for (const text of ['second', 'third']) store.write('kept', text);
        await b.sync();
        await deleteAndForget('old');
        store.lists.delete('kept');
        expect(await safetyChecksOf(b)).to.deep.equal(['rollback']);
      });

      it('and was restored from a backup before it forgot', async () => {
        store.forgotten = { ...store.forgotten, cluster: 'restored' };
        store.write('other', 'file');
        await deleteAndForget('old');
        store.lists.delete('kept');
        expect(await safetyChecksOf(b)).to.deep.equal(['rollback']);
      });
    });
  });
