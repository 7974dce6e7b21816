import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect } from 'chai';
import ts from 'typescript';
import {
  atEnd,
  Cluster,
  quickElections,
  stopEverything,
  temporaryFolder,
} from '../../lab/cluster/cluster.js';
import { root } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import type * as Library from '../../src/client/index.js';
import type { ChangeQuery, NameSpace, OperationOptions, Step } from '../../src/client/index.js';
import { compile } from '../support/compiler.js';

const ENTRIES = ['client/index', 'config/clusterFile'];

/** The names that the internal members of the clients had in release 0.4 or 0.5. */
const FORMER_NAMES =
  'caller follow held keysOf locks read renewals transactOrUndo write writeIdempotent'.split(' ');

function programOf(files: readonly string[]): ts.Program {
  return compile(
    files,
    {
      module: 'nodenext',
      target: 'es2022',
      lib: ['es2022', 'dom'],
      strict: true,
      types: [],
      skipLibCheck: true,
    },
    root,
  );
}

/** The members of each class that a declaration file exports, except those of `Error` and those under a symbol. */
function declaredMembers(file: string): Map<string, ts.ClassElement[]> {
  const program = programOf([file]);
  const checker = program.getTypeChecker();
  const module = checker.getSymbolAtLocation(program.getSourceFile(file) ?? expect.fail(file));
  const classes = new Map<string, ts.ClassElement[]>();
  for (const exported of checker.getExportsOfModule(module ?? expect.fail(file))) {
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    if (!(symbol.flags & ts.SymbolFlags.Class)) continue;
    const members = [checker.getDeclaredTypeOfSymbol(symbol), checker.getTypeOfSymbol(symbol)]
      .flatMap((type) => type.getProperties())
      .flatMap(({ declarations = [] }) => declarations.filter(ts.isClassElement));
    classes.set(
      exported.name,
      members.filter(({ name }) => name !== undefined && !ts.isComputedPropertyName(name)),
    );
  }
  return classes;
}

for (const [build, folder, load] of [
  ['ES module', 'dist/src', (path: string): Promise<unknown> => import(path)],
  ['CommonJS', 'dist/cjs', createRequire(import.meta.url)],
] as const)
  describe(`the classes of the ${build} build`, () => {
    const pathOf = (entry: string, extension: string): string => join(root, folder, entry + extension);
    let library: typeof Library;
    let addresses: readonly string[];

    function closedAtEnd<Client extends { close(): void }>(client: Client): Client {
      atEnd(() => client.close());
      return client;
    }

    before(async () => {
      library = (await load(pathOf('client/index', '.js'))) as typeof Library;
      ({ addresses } = (
        await Cluster.startWithLeader(1, { flags: quickElections, inProcess: true })
      ).cluster);
    });
    after(stopEverything);

    it('have no named members but the public ones, in their types and at run time', async () => {
      const seen: string[] = [];
      for (const entry of ENTRIES) {
        const exported = (await load(pathOf(entry, '.js'))) as Record<
          string,
          new (...args: string[]) => object
        >;
        for (const [name, members] of declaredMembers(pathOf(entry, '.d.ts'))) {
          // A class that is exported only as a type has no subclasses, whose members could collide with its own.
          if (!(name in exported)) continue;
          seen.push(name);
          const [hidden, open] = [true, false].map((isHidden) =>
            members
              .filter(
                (member) =>
                  isHidden ===
                  Boolean(
                    ts.getCombinedModifierFlags(member) & ts.ModifierFlags.NonPublicAccessibilityModifier,
                  ),
              )
              .map((member) => (member.name as ts.Identifier).text),
          );
          expect(hidden, `the private members of ${name}`).to.deep.equal([]);
          const instance = new (exported[name] ?? expect.fail(name))(addresses.join());
          const inherited = instance instanceof Error ? ['name', 'message', 'stack', 'cause'] : [];
          const names = [instance, Object.getPrototypeOf(instance)].flatMap((each) =>
            Object.getOwnPropertyNames(each),
          );
          expect([...(open ?? []), ...inherited, 'constructor'], name).to.include.members(names);
        }
      }
      expect(seen).to.include.members([
        'SurfStoreClient',
        'KeyValueClient',
        'MetadataClient',
        'ClientError',
        'ConfigError',
      ]);
    });

    it('compile with subclasses that use the names of former internals, and the signatures of release 0.4', () => {
      const file = join(temporaryFolder(), folder === 'dist/cjs' ? 'program.cts' : 'program.mts');
      const members = FORMER_NAMES.map((name) => `private ${name} = 1;`).join(' ');
      const lines = [
        `import * as s from ${JSON.stringify(pathOf('client/index', '.js'))};`,
        `export class Files extends s.SurfStoreClient { ${members} }`,
        `export class Keys extends s.KeyValueClient { ${members} transact(): void {}`,
        '  override put(key: string, value: s.JsonValue | object, options: s.OperationOptions = {}) { return super.put(key, value, options); } }',
        `export class Records extends s.MetadataClient { ${members}`,
        '  override transact(steps: readonly s.Step[], options: s.OperationOptions = {}) { return super.transact(steps, options); } }',
      ];
      writeFileSync(file, lines.join('\n'));
      expect(ts.getPreEmitDiagnostics(programOf([file])).map(({ messageText }) => messageText)).to.deep.equal(
        [],
      );
    });

    it('have methods that tell their names and the number of their required parameters', () => {
      const { name, length } = Reflect.get(library.KeyValueClient.prototype, 'put');
      expect({ name, length }).to.deep.equal({ name: 'put', length: 2 });
    });

    const variants: Record<string, <Client extends object>(client: Client, ...more: string[]) => Client> = {
      'behind a proxy': (client) => new Proxy(client, {}),
      'with own members under the names of former internals': (client, ...more) =>
        Object.assign(
          client,
          Object.fromEntries([...FORMER_NAMES, ...more].map((name) => [name, () => expect.fail(name)])),
        ),
    };
    for (const [variant, vary] of Object.entries(variants))
      it(`work ${variant}`, async () => {
        const files = closedAtEnd(vary(new library.SurfStoreClient(addresses)));
        expect(await files.updateFile(variant, 1, ['hash'])).to.equal(true);

        const keys = closedAtEnd(vary(new library.KeyValueClient(addresses), 'transact'));
        await keys.put(variant, [1], { ifRevision: 0 });
        await keys.append(variant, 2);
        expect((await keys.keys(variant).next()).value).to.equal(variant);

        const client = closedAtEnd(vary(new library.MetadataClient(addresses)));
        expect((await client.getRecords({ keys: [variant] })).keys[0]).to.deep.include({ value: [1, 2] });
        expect((await client.watch({ of: 'files', prefix: variant }).next()).value).to.have.nested.property(
          'records[0].name',
          variant,
        );
        expect(await (await client.lock('lock', { ttlMs: 60_000 })).release()).to.equal(true);
        const lease = await client.lease(60_000);
        expect(await client.renewLease(lease.id)).to.include({ id: lease.id });
        expect(await lease.revoke()).to.equal(true);
      });

    describe('with a subclass that puts a prefix before all keys', () => {
      let plain: Library.MetadataClient;
      let tenant: Library.MetadataClient;
      const exists = async (key: string): Promise<boolean> =>
        (await plain.getRecords({ keys: [key] })).keys.some((record) => !('removed' in record));

      before(() => {
        class Tenant extends library.MetadataClient {
          override transact(steps: readonly Step[], options?: OperationOptions) {
            const moved = steps.map((step) =>
              'key' in step ? { ...step, key: `tenant/${step.key}` } : step,
            );
            return super.transact(moved, { ...options });
          }

          override async getChanges<Of extends NameSpace>(
            query: ChangeQuery<Of>,
            options?: OperationOptions,
          ) {
            const page = await super.getChanges(
              { ...query, prefix: `tenant/${query.prefix ?? ''}` },
              options,
            );
            const records = page.records.map((record) => ({
              ...record,
              name: record.name.slice('tenant/'.length),
            }));
            return { ...page, records };
          }
        }
        plain = closedAtEnd(new library.MetadataClient(addresses));
        tenant = closedAtEnd(new Tenant(addresses));
      });

      it('acquires, awaits, renews and releases a lock under that prefix', async () => {
        const first = await tenant.lock('job', { ttlMs: 60_000 });
        expect([await exists('tenant/job'), await exists('job')]).to.deep.equal([true, false]);
        let renewals = 0;
        const second = await tenant.lock('job', {
          ttlMs: 6_000,
          onWait: () => void first.release(),
          onRenewal: () => (renewals += 1),
        });
        await until('the lock is renewed', () => renewals > 1);
        expect(await second.release()).to.equal(true);
        expect(await exists('tenant/job')).to.equal(false);
      });
    });
  });
