// What scripts/bundle.mjs leaves out of the Raft page, to keep the page below its size limit.

import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';

const ts = createRequire(import.meta.url)('typescript');

const THROWS = '{ throw new Error("this code is left out of the Raft page"); }';
const unreachable = (...names) => Object.fromEntries(names.map((name) => [name, THROWS]));

/**
 * For each file, the new values of constants and properties, and the new bodies of functions, methods and classes. The
 * bundler then drops whatever only the originals have used. No entry may change a run without the condition `history`.
 * Such runs do reach feature level 3 and record a history, which is part of their snapshots, but never read it.
 */
const REPLACEMENTS = {
  // Text that the page never shows.
  'src/protocol/errors.ts': { changeRefusals: '{}' },
  'lab/sim/trace.ts': {
    describeMessage: '{ return ""; }',
    traceLine: '{ return ""; }',
    lastLines: '{ return []; }',
  },
  'lab/sim/run.ts': { describeOutcome: '{ return ""; }' },

  // The page generates no plans, and simulated servers have no size limits or validation of forwarded commands.
  'lab/sim/faults.ts': { generate: 'undefined', basicFaultKinds: '[]' },
  'src/server/stateMachine/commandTable.ts': {
    growth: 'null',
    freesSpace: 'null',
    forwarded: 'null',
    deletePrefix: '{ type: "kvDeletePrefix" }',
  },

  // Simulated servers build their pages at once, and have no limit on the memory of replies.
  'src/server/revisions/changeReader.ts': unreachable('pageInSlices', 'tooBusy'),
  'src/node/deadline.ts': unreachable('limit'),

  // Simulated operators do not run `surfstore init`.
  'src/raft/core.ts': unreachable('allowBootstrap'),

  // Simulated clients list only ASCII names, and only through the change feed.
  'src/protocol/binaryNames.ts': {
    bytesOfName: '{ return name; }',
    nameOfBytes: '{ return bytes; }',
    isBinaryName: '{ return false; }',
  },
  'src/server/stateMachine/sortedKeys.ts': {
    ...unreachable('range', 'count', 'inOrder', 'page'),
    add: '{ this.texts.add(key); }',
    delete: '{ this.texts.delete(key); }',
    bytesOf: '{ return name; }',
    nameOf: '{ return bytes; }',
  },
  'src/server/stateMachine/sortedSet.ts': unreachable('before', 'count'),

  // The commands and reads of feature level 3, with their clients and checks.
  'src/server/stateMachine/historyCommands.ts': { historyCommands: '[]' },
  'src/server/stateMachine/etcdTxnCommand.ts': { runTxn: '{ type: "kvTxn" }' },
  'src/server/stateMachine/leaseCommands.ts': { leaseCommands: '[]' },
  'src/server/stateMachine/changeFeed.ts': unreachable('historyPage'),
  'src/server/stateMachine/history.ts': {
    link: '{}',
    ...unreachable('unlink', 'at', 'hold', 'date', 'compactForEtcd', 'expiredBefore', 'markChosen'),
  },
  'src/server/stateMachine/historyRecords.ts': { isDate: '{ return false; }' },
  'src/server/stateMachine/leases.ts': unreachable('renew', 'start'),
  'src/server/stateMachine/transactionSteps.ts': unreachable('obstacleTo'),
  'src/server/service/leaseRenewals.ts': { LeaseRenewals: '{}' },
  'src/server/revisions/leaseTimer.ts': { LeaseTimer: '{ reconsider() {} }' },
  'lab/sim/reference.ts': {
    ...unreachable('maintainAtLevel3', 'deleteAll', 'runTxn', 'fileAt'),
    isLevel3Step: '{ return false; }',
    isPossible: '{ return true; }',
    LEVEL_3_CHANGES: '[]',
    LEVEL_4_COMMANDS: '[]',
    LEVEL_3_MAINTENANCE: '[]',
  },
  'lab/sim/runLink.ts': { historyPlan: '() => true' },
  'lab/sim/referenceHistory.ts': unreachable('at', 'hold', 'date', 'compactForEtcd'),
  'lab/sim/revisions/expiryCheck.ts': unreachable('checkExpiredLeases'),
  'lab/sim/revisions/revisionClient.ts': unreachable('reachHistoryLevel'),
  'lab/sim/revisions/revisionWorkload.ts': unreachable('startHistory', 'checkLeasedKeys'),
};

/** The esbuild plugin that applies the table. */
export const replacements = {
  name: 'replacements',
  setup(bundler) {
    for (const [file, texts] of Object.entries(REPLACEMENTS))
      bundler.onLoad({ filter: new RegExp(`${file}$`) }, async ({ path }) => {
        let contents = await readFile(path, 'utf8');
        for (const [name, text] of Object.entries(texts)) {
          const named = nodesOf(file, contents).filter((node) => node.name?.text === name);
          // A function takes precedence over variables and properties with the same name.
          const nodes = [startOfBody, startOfValue]
            .map((startOf) => named.filter(startOf))
            .find(({ length }) => length > 0);
          if (nodes === undefined)
            throw new Error(`${file} has no ${name}; update scripts/pageOmissions.mjs`);
          for (const node of nodes.reverse())
            contents =
              contents.slice(0, startOfBody(node) ?? startOfValue(node)) + text + contents.slice(node.end);
        }
        return { contents, loader: 'ts' };
      });
  },
};

const startOfBody = (node) => (ts.isClassDeclaration(node) ? node.name.end : node.body?.pos);
const startOfValue = (node) => node.initializer?.pos;

/** The methods that the language or the browser calls. */
const CALLED_IMPLICITLY = ['toString', 'toJSON', 'valueOf', 'then', 'next', 'return', 'throw', 'handleEvent'];

/**
 * Removes the methods and accessors of classes whose names the script neither reads nor has as strings. Bundlers keep
 * every method of a class, including those that only real servers call.
 */
export function withoutUnusedMethods(script) {
  const nodes = nodesOf('page.js', script);
  const used = new Set([...CALLED_IMPLICITLY, ...nodes.map(nameUsedBy)]);
  const unused = nodes
    .flatMap((node) => (ts.isClassLike(node) ? node.members : []))
    .filter(({ name, body }) => body !== undefined && name?.text !== undefined && !used.has(name.text));
  if (unused.length === 0) return script;
  // Spaces preserve the positions of the other methods.
  return withoutUnusedMethods(
    unused.reduce((text, { pos, end }) => text.slice(0, pos).padEnd(end) + text.slice(end), script),
  );
}

function nameUsedBy(node) {
  if (ts.isStringLiteralLike(node)) return node.text;
  if (
    ts.isPropertyAccessExpression(node) ||
    ts.isPropertyAssignment(node) ||
    ts.isShorthandPropertyAssignment(node)
  )
    return node.name.text;
  return ts.isBindingElement(node) ? (node.propertyName ?? node.name).text : undefined;
}

function nodesOf(file, source) {
  const nodes = [];
  const visit = (node) => {
    nodes.push(node);
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(file, source, ts.ScriptTarget.Latest));
  return nodes;
}
