// The layout of --help: groups, summaries and examples.
import type { Command } from 'commander';
import { CLUSTER_HELP, CLUSTER_VARIABLE } from './shared/clusterArgument.js';
import { pathOf } from './shared/commandPath.js';

const COLUMNS_MAX = 100;

/** The top-level commands by group, each with a summary that fits on one line. */
const GROUPS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'Everyday commands:': {
    status: 'show all servers, and which of them is the leader',
    kv: 'store and read keys: set, get, list, delete, log, export, import',
    put: 'store the content of a file',
    cat: 'print the content of a file',
    rm: 'delete a file',
    files: 'list files with their versions and block hashes',
    sync: 'synchronize a folder with the store in both directions',
    run: 'run a program with keys as its environment variables',
    lock: 'run a command while holding a lock',
    log: 'list the versions of a file, or the recent changes of a folder',
    revert: 'restore files or keys to a past revision or time',
  },
  'Run servers:': {
    demo: 'run five servers on free ports, and keep nothing',
    cluster: 'run all servers of a cluster file on this machine',
    server: 'run one server of a cluster file',
  },
  'More on files and keys:': {
    mv: 'rename a file atomically',
    undelete: 'restore a deleted file or key',
    diff: 'compare files or keys with a moment, a backup or an export',
    watch: 'print each change of files or keys, or run a command for it',
    transact: 'change several files and keys atomically',
    lease: 'let keys expire together: grant, keep-alive, revoke, list',
  },
  "The assignment's calls, and tests:": {
    get: 'show the version and the block hashes of a file',
    update: 'set the version and the block hashes of a file',
    version: 'show the version of a file on one server',
    crash: 'crash a server on purpose',
    restore: 'restore a crashed server',
    chaos: 'inject faults under client load, and check the results',
    grade: 'grade any server of the course assignment',
    learn: 'print the location of the page that runs Raft in a browser',
  },
  'Operate a cluster:': {
    health: 'check whether a server may be restarted',
    backup: 'manage backups: follow, save, check, extract, prune, restore',
    member: 'manage the servers of a running cluster: list, add, remove, move',
    setup: 'write the files of a secure cluster',
    token: 'add, list and remove tokens',
    certs: 'create and renew TLS certificates',
    history: 'manage how much history is kept: status, keep, compact',
    blocks: 'manage the stored blocks: stat, gc, verify',
  },
  'Rarely needed:': {
    init: 'bootstrap a new cluster out of servers that wait with --join',
    transfer: 'transfer leadership to another server',
    forget: 'purge the names of files that were deleted long ago',
    recover: 'bootstrap a new cluster after a majority of the disks is lost',
    'check-history': 'check a recorded history for linearizability',
    sim: 'run simulated clusters under faults',
  },
};

/** Example command lines. The help of a command shows those that begin with its name. */
const EXAMPLES: readonly string[] = [
  'demo',
  'cluster myconfig.txt --log-format pretty',
  'cluster myconfig.txt --data-dir data',
  'server myconfig.txt 0 --data-dir data/server0',
  'init cluster.txt --timeout 5m',
  'put report.pdf',
  'put localhost:9001 report.pdf archive/2026.pdf',
  'cat report.pdf > copy.pdf',
  'cat notes.txt --at 2h',
  'rm report.pdf',
  'mv draft.txt final.txt',
  'files --prefix photos/ --json',
  'sync localhost:9001 ~/Documents --watch',
  'get myconfig.txt report.pdf',
  'update myconfig.txt notes.txt 1 9f86d081',
  'version myconfig.txt notes.txt --server 2',
  'kv set db/port 5432',
  'kv put pets cat dog',
  `kv put settings --json '{"theme": "dark"}'`,
  'kv get db/port',
  'kv get db/port --raw',
  'kv get db/ --prefix --at 2h',
  'kv log db/port',
  'kv append pets mouse',
  'kv list services/',
  'kv delete db/port',
  'kv export app/ > app.jsonl',
  'kv export --from-backup backups --at 2h',
  'kv export app/ --format yaml > app.yaml',
  'kv import app.jsonl',
  'kv import app.jsonl --delete-missing app/ --dry-run',
  'diff photos/ --at 2h',
  'diff --keys --from-backup backups',
  'diff app/ --file app.jsonl --patch --fail-on-empty',
  'watch services/ --keys',
  'watch services/ --keys -- ./render.sh',
  'run common/ shop/ -- ./server',
  'run shop/ --restart --check ./health --one-at-a-time locks/shop -- ./server',
  'run shop/ --restart --register services/shop/a=10.0.0.7:8080 -- ./server',
  'transact --file steps.json',
  `transact --file - <<< '{"key": "db/port", "ifRevision": 0, "value": "5432"}'`,
  'lock locks/deploy -- ./deploy.sh',
  'lease grant 30s',
  'lease keep-alive 7587869213154821',
  'lease revoke 7587869213154821',
  'lease list',
  'log notes.txt',
  'undelete report.pdf',
  'revert notes.txt --to 120',
  'revert photos/ --prefix --to 2026-12-01T15:00 --dry-run',
  'revert db/ --prefix --keys --to 2h',
  'revert db/ --prefix --keys --to 2h --by ci',
  'revert db/ --prefix --keys --by-note 3f2a91c',
  'revert photos/ --prefix --from-backup backups --to 3d',
  'log photos/ --prefix --since 2h',
  'log photos/ --prefix --from-backup backups --by ci',
  'history status',
  'history keep --files 64MiB --files-for 30d',
  'history compact --keys --before 7d',
  'status localhost:9001',
  'status --wait-leader 10s --json',
  'health --wait 60s',
  'transfer 2',
  'member list',
  'member list localhost:9001 --file > cluster.txt',
  'member add cluster.txt 3 4',
  'member remove cluster.txt 0',
  'member move cluster.txt 2',
  'setup my-cluster localhost:9001 localhost:9002 localhost:9003',
  'token add my-cluster shop write:keys=shop/ --expires 90d',
  'token list my-cluster',
  'token remove my-cluster shop',
  'token import my-cluster',
  'certs cluster.txt tls',
  'backup follow backups',
  'backup check backups --quick --max-age 5m',
  'backup save backups',
  'backup check backups/FILE.jsonl',
  'backup extract backups/FILE.jsonl photos/ --to recovered',
  'backup extract backups photos/ --to recovered --at 2h',
  'backup retire',
  'backup prune backups --keep-last 7',
  'backup restore backups/FILE.jsonl cluster.txt all --data-dir data',
  'blocks stat',
  'blocks gc --dry-run',
  'blocks verify --repair',
  'forget --older-than 90d',
  'recover cluster.txt 0 --data-dir data/server0',
  'crash myconfig.txt leader',
  'restore myconfig.txt all',
  'learn',
];

const OVERVIEW = `
Examples:
  surfstore cluster myconfig.txt --log-format pretty &
  export ${CLUSTER_VARIABLE}=localhost:9001
  surfstore kv set db/port 5432
  surfstore put README.md
  surfstore crash leader
  surfstore cat README.md

Environment:
  ${CLUSTER_VARIABLE}  the default cluster: a cluster file, or the HOST:PORT or URL of any server
  SURFSTORE_TOKEN    the token for a cluster that runs with --tokens
  SURFSTORE_CA       the file ca.crt of a cluster that runs with --tls

Run surfstore COMMAND --help for the arguments, flags and examples of a command.`;

/** Lays out the help of the program and of all its commands. Call this function after all commands have been added. */
export function arrangeHelp(program: Command): void {
  const order = Object.values(GROUPS).flatMap((summaries) => Object.keys(summaries));
  for (const [heading, summaries] of Object.entries(GROUPS))
    for (const command of program.commands) {
      const summary = summaries[command.name()];
      if (summary !== undefined) command.helpGroup(heading).summary(summary);
    }
  addLayout(program);
  program.addHelpText('after', OVERVIEW).configureHelp({
    ...program.configureHelp(),
    visibleCommands: ({ commands }) =>
      commands.toSorted((a, b) => order.indexOf(a.name()) - order.indexOf(b.name())),
    // Commander would order the groups by the first command that was added to each.
    groupItems: (_unsorted, items, groupOf) =>
      new Map(items.map(groupOf).map((group) => [group, items.filter((item) => groupOf(item) === group)])),
  });
}

function addLayout(command: Command): void {
  command.configureHelp({
    helpWidth: Math.min(
      process.stdout.isTTY ? process.stdout.columns || COLUMNS_MAX : COLUMNS_MAX,
      COLUMNS_MAX,
    ),
    minWidthToWrap: 20,
    subcommandTerm: (subcommand) => subcommand.name(),
  });
  // The argument is declared as required, and the default cluster is inserted before the arguments are parsed.
  const takesCluster = command.registeredArguments[0]?.description === CLUSTER_HELP;
  if (takesCluster) command.usage(command.usage().replace(/<(\w+)>/, '[$1]'));
  if (command.name() === 'run') command.usage(`${command.usage()} -- <command...>`);
  if (command.name() === 'watch') command.usage(`${command.usage()} [-- <command...>]`);
  const examples = EXAMPLES.filter((example) => `${example} `.startsWith(`${pathOf(command)} `));
  if (examples.length > 0)
    command.addHelpText(
      'after',
      [
        '',
        takesCluster ? `Examples (the default cluster is $${CLUSTER_VARIABLE}):` : 'Examples:',
        ...examples.map((line) => `  surfstore ${line}`),
      ].join('\n'),
    );
  command.commands.forEach(addLayout);
}
