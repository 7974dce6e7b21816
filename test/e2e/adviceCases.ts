// The messages that recommend a command. In the scripts, `$NAMED` is the cluster file of the named cluster, and
// `$NAMED_DATA` the data directory of its server 0.
import type { Cluster } from '../../lab/cluster/cluster.js';
import {
  LOST_HASH,
  startCluster,
  startJoining,
  startSplit,
  startWithDamagedBucket,
  startWithoutFirst,
  startWithShortFiles,
  startWithStaleBackup,
} from './adviceClusters.js';

export interface AdviceCase {
  readonly title: string;
  /** Words from each line of the source that has a command. */
  readonly source?: string | readonly string[];
  /** Starts the named cluster. @default a cluster of one server, which the cases share */
  readonly start?: () => Promise<Cluster>;
  /** Runs first, and must succeed. */
  readonly before?: string;
  /** Prints the advice. */
  readonly typed: string;
  /** The exit code of `typed`. */
  readonly status: number;
  /** Its first group is the advice. */
  readonly advice: RegExp;
  /** The script that follows the advice. @default the advice as it is */
  readonly paste?: (advice: string) => string;
  /** Runs after the advice, and must succeed. */
  readonly check: string;
  /** What the advice and the check print together. */
  readonly output: RegExp;
}

const AFTER_RUN = /run: (.*)/;
/** Prints the present revision. */
const revision = 'surfstore kv set "$NAMED" mark x --ttl 1h';
/** Stores an update whose block is on no server. */
const withoutBlock = (name: string): string => `surfstore update "$NAMED" ${name} 1 ${LOST_HASH}`;
/** A copy of the cluster file with a second server, which never starts. */
const largerFile = `sed 's/^M: 1/M: 2/' "$NAMED" >larger; echo "metadata1: localhost:$FREE_PORT" >>larger`;
const freeCluster = `printf 'M: 1\\nmetadata0: localhost:%s\\n' $FREE_PORT >free`;
const securedFolder = `"\${main[@]}" setup 'my cluster' localhost:$FREE_PORT`;
const inBackground = (command: string): string =>
  `(surfstore() { exec "\${main[@]}" "$@"; }; ${command}) >/dev/null 2>&1 & trap 'kill $!; wait' EXIT`;
/** Runs a command that starts the servers of `freeCluster`, until they are healthy. */
const serving = (command: string): string => `${inBackground(command)}; surfstore health free --wait 60s`;
const conversion = (title: string, encoding: string): AdviceCase => ({
  title,
  source: 'iconv -f ${encoding}',
  before: `echo CITY=Köln | iconv -f UTF-8 -t ${encoding} >.env`,
  typed: `surfstore kv import "$NAMED" .env --format env --prefix ${encoding}/`,
  status: 2,
  advice: /(iconv [^,\n]*)/,
  check: `surfstore kv import "$NAMED" .env.utf8 --format env --prefix ${encoding}/; surfstore kv get "$NAMED" ${encoding}/CITY`,
  output: /"Köln"/,
});
/** Waits until a command prints these words. */
const untilPrinted = (command: string, words: string): string =>
  `until ${command} 2>&1 | grep -q '${words}'; do :; done`;
/** The store has room for the old value of `half/a`, but not for that of `half/b` as well. */
const halfwayRevert = {
  start: () => startCluster(1, { flags: ['--state-bytes-max', '100000'] }),
  before: `surfstore history keep "$NAMED" --keys 1MiB; old=$(printf %035000d 7)
           for k in a b; do surfstore kv set "$NAMED" half/$k x$old; done; ${revision} >to
           for k in a b; do surfstore kv set "$NAMED" half/$k new; done; surfstore kv set "$NAMED" filler x$old`,
  typed: 'surfstore revert "$NAMED" half/ --prefix --keys --to $(cat to)',
  status: 1,
};
/** Server 1 is a learner that never starts, and that the file of server 0 does not list. */
const absentLearner = {
  before: `${largerFile}; ! surfstore member add larger 1 --wait 1ms`,
  typed: 'surfstore health "$NAMED"',
  status: 1,
};
/** For advice that runs `blocks verify`, which passes on the default cluster. */
const findsLostBlock = {
  paste: (advice: string) => `! ${advice}`,
  check: '',
  output: /lost: 1 blocks of "lost"/,
};

export const ADVICE_CASES: readonly AdviceCase[] = [
  {
    title: 'put of an empty pipe',
    source: 'to store an empty file now',
    before: 'echo full | surfstore put "$NAMED" - report',
    typed: `: | surfstore put "$NAMED" - report --note "it's quiet"`,
    status: 2,
    advice: AFTER_RUN,
    check: 'surfstore log "$NAMED" report',
    output: /version 2, 0 bytes.*it's quiet/s,
  },
  {
    title: 'run with a change that makes its command exit',
    source: ['to restore the keys that worked', 'isAtomic: true, to, deletesNewer: true'],
    before: 'surfstore kv set "$NAMED" "run it/mode" good',
    typed: `"\${main[@]}" run "$NAMED" 'run it/' --restart --settle 0s --check true --register seen=1 \\
              -- sh -c '[ $MODE = good ] && exec sleep 600' 2>log &
            trap 'kill $!; wait' EXIT; ${untilPrinted('surfstore kv list "$NAMED"', '^seen')}
            surfstore kv set "$NAMED" "run it/mode" bad; ${untilPrinted('cat log', 'run: ')}; cat log`,
    status: 0,
    advice: AFTER_RUN,
    check: 'surfstore kv get "$NAMED" "run it/mode"',
    output: /1 restored.*good/s,
  },
  {
    title: 'put of an empty pipe, with the flag',
    typed: ': | surfstore put "$NAMED" - today.log',
    status: 2,
    advice: /add (--\S+);/,
    paste: (flag) => `: | surfstore put "$NAMED" - today.log ${flag}`,
    check: 'surfstore cat "$NAMED" today.log | wc -c',
    output: /version 1, 0 bytes\n *0\n$/,
  },
  {
    title: 'put of an empty pipe under a name that looks like a flag',
    typed: ': | surfstore put --timeout 1m "$NAMED" -- - --odd',
    status: 2,
    advice: AFTER_RUN,
    check: 'surfstore version "$NAMED" -- --odd',
    output: /stored --odd.*\n1\n$/,
  },
  conversion('a file in Windows-1252', 'WINDOWS-1252'),
  conversion('a file in UTF-16', 'UTF-16'),
  {
    title: 'a lock with a key below its name',
    before: 'surfstore kv set "$NAMED" deploy/version 1',
    typed: 'surfstore lock "$NAMED" deploy -- true',
    status: 1,
    advice: /such as (".*")/,
    paste: (name) => `surfstore lock "$NAMED" ${name} -- echo locked`,
    check: 'surfstore kv list "$NAMED" deploy',
    output: /^locked\ndeploy\/version\n$/,
  },
  {
    title: 'a key that looks like a server',
    typed: 'SURFSTORE_CLUSTER=$NAMED surfstore kv put db:5432 a b --note listed',
    status: 2,
    advice: /put (--) before it, and all flags before the --/,
    paste: (escape) =>
      `export SURFSTORE_CLUSTER=$NAMED; surfstore kv put --note listed ${escape} db:5432 a b
       surfstore lock ${escape} db:1 -- echo escaped; surfstore lock db:1 -- echo plain`,
    check: 'surfstore kv get "$NAMED" db:5432',
    output: /^escaped\nplain\n\["a","b"\]\n$/,
  },
  {
    title: 'a server that looks like a key',
    typed: 'surfstore kv put "LOCALHOST:$NAMED_PORT" pets cat dog',
    status: 2,
    advice: /begin the command with (.*)/,
    paste: (variable) => `${variable} surfstore kv put "LOCALHOST:$NAMED_PORT" pets cat dog`,
    check: 'surfstore kv get "$NAMED" pets',
    output: /^\["cat","dog"\]\n$/,
  },
  {
    title: 'a token whose prefix lacks a separator',
    source: 'for a single key or file',
    before: '"${main[@]}" setup "my cluster" localhost:$FREE_PORT',
    typed:
      'surfstore token add "my cluster" shop write:keys=shop,read:keys=all:,read:files=doc --expires 2999-01-01 --file',
    status: 2,
    advice: /as in: ([^;]*)/,
    check: 'surfstore token list "my cluster" --file --json',
    output: /"write:keys=shop\/,read:keys=all:,read:files=doc\/","expires":"2999/,
  },
  {
    title: 'a token for a cluster that does not run',
    source: 'use only the file of tokens: ',
    before: '"${main[@]}" setup "my cluster" localhost:$FREE_PORT',
    typed: 'surfstore token add "my cluster" laptop write --timeout 100ms',
    status: 3,
    advice: /file of tokens: (.*)/,
    check: 'surfstore token list "my cluster" --file',
    output: /laptop +│ write/,
  },
  {
    title: 'the second token of a name',
    source: ["commandLine('token remove'", 'once nobody uses it'],
    before: '"${main[@]}" setup "my cluster" localhost:$FREE_PORT',
    typed: 'surfstore token add "my cluster" backup read --file',
    status: 0,
    advice: /uses it, run: (.*)/,
    paste: (advice) => `${advice} --file`,
    check: 'grep backup "my cluster/servers/tokens"',
    output: /^read,sha256=\w+ backup\n$/,
  },
  {
    title: 'a read of a history that is off',
    source: 'turn the history on for future changes',
    before: 'surfstore history keep "$NAMED" --keys 0',
    typed: 'surfstore kv log "$NAMED" off',
    status: 1,
    advice: /changes with: (.*)/,
    check: 'surfstore kv set "$NAMED" off on; surfstore kv log "$NAMED" off --values',
    output: /"on"/,
  },
  {
    title: 'backup follow without a history',
    source: 'a continuous backup needs a history',
    before: 'surfstore history keep "$NAMED" --keys 0',
    typed: 'surfstore backup follow "$NAMED" backups',
    status: 1,
    advice: AFTER_RUN,
    check: 'surfstore history status "$NAMED" --json',
    output: /"keys":\{[^}]*"bytes_max":[1-9]/,
  },
  {
    title: 'a revert that is too large for the history',
    source: 'more than twice the budget',
    before: `surfstore kv set "$NAMED" large/k old; ${revision} >to
             surfstore kv set "$NAMED" large/k ${'x'.repeat(10_000)}; surfstore history keep "$NAMED" --keys 2KiB`,
    typed: 'surfstore revert "$NAMED" large/ --prefix --keys --to $(cat to)',
    status: 1,
    advice: AFTER_RUN,
    check:
      'surfstore revert "$NAMED" large/ --prefix --keys --to $(cat to); surfstore kv get "$NAMED" large/k',
    output: /"old"\n$/,
  },
  {
    title: 'a revert of a key that now expires',
    source: '${problem}, run:',
    before: `surfstore kv set "$NAMED" ttl/k old; ${revision} >to; surfstore kv set "$NAMED" ttl/k new --ttl 1h`,
    typed: 'surfstore revert "$NAMED" ttl/ --prefix --keys --to $(cat to)',
    status: 1,
    advice: AFTER_RUN,
    check: 'surfstore kv get "$NAMED" ttl/k',
    output: /"old"\n$/,
  },
  {
    title: 'a revert of many keys that now expire',
    source: 'revert the whole prefix again',
    before: `for k in {1..11}; do surfstore kv set "$NAMED" many/$k old; done; ${revision} >to
             for k in {1..11}; do surfstore kv set "$NAMED" many/$k new --ttl 1h; done`,
    typed: 'surfstore revert "$NAMED" many/ --prefix --keys --to $(cat to)',
    status: 1,
    advice: /since this revert: (.*)/,
    check: 'surfstore kv get "$NAMED" many/11',
    output: /"old"\n$/,
  },
  {
    title: 'the undo of a revert',
    source: '`; to undo, run: ${undoLine}`',
    before: `surfstore kv set "$NAMED" undo old; ${revision} >to; surfstore kv set "$NAMED" undo new`,
    typed: 'surfstore revert "$NAMED" undo --keys --to $(cat to)',
    status: 0,
    advice: AFTER_RUN,
    check: 'surfstore kv get "$NAMED" undo',
    output: /"new"\n$/,
  },
  {
    title: 'the undo of an import',
    source: '`; to undo, run: ${line}`',
    before: 'surfstore kv set "$NAMED" import/k old; echo k: new >app.yaml',
    typed: 'surfstore kv import "$NAMED" app.yaml --format yaml --prefix import/',
    status: 0,
    advice: AFTER_RUN,
    check: 'surfstore kv get "$NAMED" import/k',
    output: /"old"\n$/,
  },
  {
    title: 'the undo that the log offers',
    source: 'const command = revertLine',
    before: 'surfstore kv set "$NAMED" log/k old; surfstore kv set "$NAMED" log/k new --note deploy',
    typed: 'surfstore kv log "$NAMED" log/ --prefix',
    status: 0,
    advice: /to undo only .*?: (surfstore .*)/,
    check: 'surfstore kv get "$NAMED" log/k',
    output: /"old"\n$/,
  },
  {
    title: 'the revert to a moment that the log offers',
    source: 'to undo a line and',
    before: `surfstore kv set "$NAMED" line/k old; ${revision} >to; surfstore kv set "$NAMED" line/k new`,
    typed: 'surfstore kv log "$NAMED" line/ --prefix',
    status: 0,
    advice: /keep new names: (.*)/,
    paste: (advice) => advice.replace('BEFORE', '$(cat to)'),
    check: 'surfstore kv get "$NAMED" line/k',
    output: /"old"\n$/,
  },
  {
    title: 'a revert of a file that is ignored now',
    source: 'so sync leaves its local copies alone',
    before: `echo old >f; surfstore put "$NAMED" f ign/a.key; echo '*.key' >rules; surfstore put "$NAMED" rules ign/.surfignore
             ${revision} >to; echo new >f; surfstore put "$NAMED" f ign/a.key`,
    typed: 'surfstore revert "$NAMED" ign/ --prefix --to $(cat to)',
    status: 0,
    advice: /to delete it, run: (.*)/,
    check: 'surfstore get "$NAMED" ign/a.key --json',
    output: /"hashes":\["0"\]/,
  },
  {
    title: 'blocks gc without a retention time',
    source: 'Add --discard-versions, or first run',
    before: `surfstore history keep "$NAMED" --files-for 0s; for text in old new; do echo $text >f; surfstore put "$NAMED" f gc; done`,
    typed: 'surfstore blocks gc "$NAMED"',
    status: 1,
    advice: AFTER_RUN,
    check: 'surfstore blocks gc "$NAMED"; surfstore log "$NAMED" gc --json',
    output: /"version":1/,
  },
  {
    title: 'cat of a file that lacks a block',
    source: 'output is incomplete',
    before: withoutBlock('lost'),
    typed: 'surfstore cat "$NAMED" lost',
    status: 1,
    advice: /run (surfstore [^,]*)/,
    paste: (advice) => `! ${advice}`,
    check: 'surfstore rm "$NAMED" lost; surfstore history compact "$NAMED" --files --all',
    output: /lost: 1 blocks of "lost"/,
  },
  {
    title: 'put of a private file whose permissions cannot be stored',
    source: 'to store it without them',
    before: `${withoutBlock('private/.surfattributes')}; echo secret >'my key'; chmod 600 'my key'`,
    typed: `"\${main[@]}" put "$NAMED" 'my key' private/key`,
    status: 1,
    advice: /without them, run: (.*)/,
    check: `surfstore cat "$NAMED" private/key; surfstore rm "$NAMED" private/.surfattributes
            surfstore history compact "$NAMED" --files --all`,
    output: /^secret$/m,
  },
  {
    title: 'a sync that would upload a new dotfile',
    source: 'commandWithTree: retyped',
    before: `mkdir 'my site'; surfstore sync "$NAMED" 'my site' --prefix site/; echo deny >'my site/.htaccess'`,
    typed: `surfstore sync -v "$NAMED" 'my site' --prefix=site/ --allow empty-folder other-folder`,
    status: 2,
    advice: AFTER_RUN,
    check: 'surfstore cat "$NAMED" site/.htaccess',
    output: /^deny$/m,
  },
  {
    title: 'blocks verify of an old version that lacks a block',
    source: 'to discard the old versions of all files',
    before: `${withoutBlock('replaced')}; echo new >f; surfstore put "$NAMED" f replaced`,
    typed: 'surfstore blocks verify "$NAMED"',
    status: 1,
    advice: AFTER_RUN,
    check: 'surfstore blocks verify "$NAMED"',
    output: /0 are not/,
  },
  {
    title: 'health with a server that is no member',
    source: 'otherwise use the file that',
    before: largerFile,
    typed: 'surfstore health larger',
    status: 2,
    advice: /the file that (.*) prints/,
    paste: (advice) => `${advice} >members`,
    check: 'surfstore health members --wait 60s',
    output: /^healthy/,
  },
  {
    title: 'health with a server that is to join',
    source: 'to grow the cluster',
    before: largerFile,
    typed: 'surfstore health larger',
    status: 2,
    advice: /run: ([^;]*)/,
    paste: (advice) => `${inBackground('surfstore server larger 1 --join --data-dir new')}; ${advice}`,
    check: 'surfstore member remove "$NAMED" 1',
    output: /the voters are servers 0 and 1/,
  },
  {
    title: 'member add of a server that does not start',
    source: 'or cancel with',
    // The leader needs a moment to notice that the server is silent.
    before: `${largerFile}; until surfstore member add larger 1 --wait 500ms 2>&1 | grep -q 'or cancel'; do :; done`,
    typed: 'surfstore member add larger 1 --wait 1ms',
    status: 1,
    advice: /cancel with: (.*)/,
    check: 'surfstore member list "$NAMED" --file',
    output: /server 1 was removed/,
  },
  {
    title: 'member add of a member with another address',
    source: 'choose another number, or run',
    before: `${largerFile}; ! surfstore member add larger 1 --wait 1ms; sed '$s/localhost:.*/localhost:'$OTHER_FREE_PORT/ larger >moved`,
    typed: 'surfstore member add moved 1',
    status: 1,
    advice: /or run (.*)/,
    // The server never starts, so the wait for its vote fails.
    paste: (advice) => `! ${advice} --wait 1ms`,
    check:
      'surfstore member list "$NAMED" --file | grep -c :$OTHER_FREE_PORT; surfstore member remove "$NAMED" 1',
    output: /^1$/m,
  },
  {
    title: 'a cluster that is not running',
    source: 'start the servers with run-server.sh',
    before: freeCluster,
    typed: 'surfstore kv get free k --timeout 200ms',
    status: 3,
    advice: /or (surfstore cluster [^,]*)/,
    paste: serving,
    check: '',
    output: /^healthy/,
  },
  {
    title: 'a data directory that has been served with tokens',
    source: 'to serve it without, first run',
    before: `${freeCluster}; mkdir 'my data'; touch 'my data/needs-tokens'`,
    typed: "surfstore server free 0 --data-dir 'my data'",
    status: 2,
    advice: AFTER_RUN,
    check: serving("surfstore server free 0 --data-dir 'my data'"),
    output: /^healthy/,
  },
  {
    title: 'the start of a server whose folder was renamed',
    source: 'to keep the data, stop its servers',
    before: `"\${main[@]}" setup c localhost:$FREE_PORT; mkdir -p c/servers-data/server0
             touch c/servers-data/server0/kept; mv c/servers 'c/new name'`,
    typed: "surfstore server 'c/new name' 0",
    status: 2,
    advice: AFTER_RUN,
    check: "ls 'c/new name-data/server0'",
    output: /^kept\n$/,
  },
  {
    title: 'a server whose tokens and key all users can read',
    source: ['chmod o-rw ${words}', 'all users of this machine have access to ${'],
    before: `${securedFolder}; chmod 644 'my cluster'/servers/{tokens,tls/tls.key}`,
    typed: "surfstore server 'my cluster' 0",
    status: 2,
    advice: AFTER_RUN,
    check: `${inBackground("surfstore server 'my cluster' 0")}; surfstore health 'my cluster' --wait 60s`,
    output: /^healthy/,
  },
  {
    title: 'health with a certificate near its end',
    source: 'and copy the files to every server: surfstore certs',
    before: `${securedFolder}; "\${main[@]}" certs 'my cluster' --renew --days 59`,
    typed: `${inBackground("surfstore server 'my cluster' 0")}; surfstore health 'my cluster' --wait 60s`,
    status: 0,
    advice: /within 58 days: .*: surfstore (certs .*)/,
    paste: (advice) => `"\${main[@]}" ${advice}`,
    check: '',
    output: /tls.crt is valid until/,
  },
  {
    title: 'the renewal of a certificate whose authority is near its end',
    source: [
      'its authority ends too',
      'and no renewal outlasts it',
      '...Object.fromEntries(others',
      'Only then run: ',
    ],
    before: `${securedFolder}; cd 'my cluster'; openssl ecparam -name prime256v1 -genkey -noout >key
             openssl req -x509 -key key -subj /CN=old -days 9 >servers/tls/ca.crt; cat servers/tls/ca.crt key >ca.key`,
    typed: `"\${main[@]}" certs 'my cluster' --renew --host extra`,
    status: 0,
    advice: /the authority expires within 9 days.* run: surfstore (.*)/,
    paste: (advice) =>
      `"\${main[@]}" ${advice} | sed -n 's/.*run: surfstore/"\${main[@]}"/p' >next; . ./next`,
    check: "openssl x509 -in 'my cluster/servers/tls/tls.crt' -noout -checkend 160000000",
    output: /will not expire/,
  },
  {
    title: 'the removal of an authority whose client is in use',
    before: `${securedFolder}; certs() { "\${main[@]}" certs 'my cluster' "$@"; }; certs --client kube; certs --client gone
             echo cert:write kube >>'my cluster/servers/tokens'; certs --new-ca; certs --renew`,
    typed: `"\${main[@]}" certs 'my cluster' --drop-old-ca`,
    status: 1,
    advice: /newest authority: kube\. .* writes: surfstore (.*)/,
    paste: (advice) => `"\${main[@]}" ${advice}`,
    check: `"\${main[@]}" certs 'my cluster' --drop-old-ca; openssl verify -CAfile 'my cluster'/{servers/tls/ca.crt,tls-kube.crt}`,
    output: /tls-kube.crt: OK/,
  },
  {
    title: 'member add with a folder',
    source: 'surfstore server ${path} ${id} --join',
    before: securedFolder,
    typed: `${inBackground("surfstore server 'my cluster' 0")}; surfstore health 'my cluster' --wait 60s
            "\${main[@]}" member add 'my cluster' localhost:$OTHER_FREE_PORT --wait 1ms`,
    status: 1,
    advice: /Start server 1:\n +(.*)/,
    paste: (advice) =>
      `${inBackground("surfstore server 'my cluster' 0")}; first=$!; ${inBackground(advice)}; trap 'kill $first $!; wait' EXIT`,
    check: "surfstore health 'my cluster' --wait 60s",
    output: /2 of 2 answer/,
  },
  {
    title: 'a folder that may be a prefix',
    before: `"\${main[@]}" setup prod localhost:$FREE_PORT`,
    typed: 'surfstore kv list prod',
    status: 2,
    advice: /for the folder, write (.*)/,
    paste: (folder) => `${inBackground('surfstore server prod 0')}; surfstore health prod --wait 60s
      surfstore kv set prod mine 1; surfstore kv list ${folder}`,
    check: '',
    output: /^mine$/m,
  },
  {
    title: 'a key with a passphrase',
    source: 'is protected by a passphrase',
    before: `${freeCluster}; "\${main[@]}" certs free 'my tls'
             openssl pkey -in 'my tls/tls.key' -aes128 -passout pass:secret -out key; mv key 'my tls/tls.key'`,
    typed: "surfstore server free 0 --tls 'my tls' --in-memory",
    status: 2,
    advice: /remove it with: (.*)/,
    paste: (advice) => `openssl() { command openssl "$@" -passin pass:secret; }; ${advice}`,
    check: "head -n 1 'my tls/tls.key'",
    output: /^-----BEGIN PRIVATE KEY/,
  },
  {
    title: 'a revert that fails halfway, to continue',
    source: 'the revert is incomplete',
    ...halfwayRevert,
    advice: /to continue, run: (.*)/,
    paste: (advice) => `surfstore kv delete "$NAMED" filler; ${advice}`,
    check: 'for k in a b; do surfstore kv get "$NAMED" half/$k | tail -c 4; done',
    output: /07"\n07"\n$/,
  },
  {
    title: 'a revert that fails halfway, to undo',
    source: 'to undo the changes that are listed above',
    ...halfwayRevert,
    advice: /listed above, run: (.*)/,
    check: 'for k in a b; do surfstore kv get "$NAMED" half/$k; done',
    output: /"new"\n"new"\n$/,
  },
  {
    title: 'a low limit of open files, in a new shell',
    source: 'ulimit -n ${',
    typed: 'ulimit -n 64; "${main[@]}" kv set "$NAMED" limit raised',
    status: 1,
    advice: /`(.*)`/,
    check: '"${main[@]}" kv set "$NAMED" limit raised; surfstore kv get "$NAMED" limit',
    output: /"raised"\n$/,
  },
  {
    title: 'a server without tokens that other machines could reach',
    source: 'To let everybody read and write on purpose',
    before: freeCluster,
    // The folder of --tls is missing, so this server would not listen even without the refusal.
    typed: 'surfstore server free 0 --in-memory --bind 0.0.0.0 --tls missing',
    status: 2,
    advice: /on purpose, run (.*), and add --tokens open\.tokens/,
    check: 'cat open.tokens',
    output: /^peer \*\n$/,
  },
  {
    title: 'the start of a server with the file of another cluster',
    source: 'or the one that surfstore member list',
    start: startWithoutFirst,
    typed: 'surfstore server "$SURFSTORE_CLUSTER" 0 --data-dir "$NAMED_DATA"',
    status: 2,
    advice: /the one that (.*) prints/,
    paste: (advice) => `${advice} >members`,
    check: 'diff members "$NAMED" && echo same',
    output: /^same\n$/,
  },
  {
    title: 'init of servers that belong to two clusters',
    source: '${split.problem}: see',
    start: startSplit,
    typed: 'surfstore init "$NAMED"',
    status: 2,
    advice: /see (.*)/,
    paste: (advice) => `! ${advice}`,
    check: '',
    output: /^not judged: the servers belong to 2 clusters/,
  },
  {
    title: 'health of servers that belong to two clusters',
    source: 'those that are not members with',
    start: startSplit,
    before: 'cp "$NAMED" split',
    typed: 'surfstore health split',
    status: 2,
    advice: /not members with (.*)/,
    // A new server takes the place of the stray one.
    paste: (advice) => `sed -i '$s/localhost:.*/localhost:'$FREE_PORT/ split
      ${inBackground('surfstore server split 1 --join --data-dir new')}; ${advice.replace(/ID$/, '1')}`,
    check: '',
    output: /the voters are servers 0 and 1/,
  },
  {
    title: 'health of servers that all wait with --join',
    source: 'all servers wait with --join',
    start: startJoining,
    typed: 'surfstore health "$NAMED"',
    status: 3,
    advice: /for a new cluster, run ([^;]*)/,
    check: 'surfstore health "$NAMED" --wait 60s',
    output: /^bootstrapped.*\nhealthy/,
  },
  {
    title: 'status of a server that waits with --join',
    source: 'health says what to do',
    start: startJoining,
    typed: 'surfstore status "$NAMED"',
    status: 3,
    advice: /: (surfstore .*) says what to do/,
    paste: (advice) => `! ${advice}`,
    check: '',
    output: /all servers wait with --join/,
  },
  {
    title: 'health with a learner that does not start',
    source: 'should not join, use',
    ...absentLearner,
    advice: /should not join, use ([^;\n]*)/,
    check: 'surfstore health "$NAMED" --wait 60s',
    output: /server 1 was removed.*\nhealthy/s,
  },
  {
    title: 'health with a member that the file of a server does not list',
    source: 'write the file that surfstore member list',
    ...absentLearner,
    advice: /write the file that (.*) prints/,
    check: 'surfstore member remove "$NAMED" 1 >&2',
    output: /^M: 2\nmetadata0: .*\nmetadata1: .*\n$/,
  },
  {
    title: 'status with a learner',
    source: 'member list says why',
    ...absentLearner,
    typed: 'surfstore status "$NAMED"',
    status: 0,
    advice: /if that lasts, (.*) says why/,
    check: 'surfstore member remove "$NAMED" 1 >&2',
    output: / 1 .* learner/,
  },
  {
    title: 'member remove that finds a block on no member',
    source: 'found some blocks that files need on no member',
    start: startCluster,
    before: `${withoutBlock('lost')}; ${absentLearner.before}`,
    typed: 'surfstore member remove "$NAMED" 1',
    status: 0,
    advice: /on no member: (.*) names the files/,
    ...findsLostBlock,
  },
  {
    title: 'member remove, before the directory is discarded',
    source: 'only after this command has passed',
    start: startCluster,
    before: `${withoutBlock('lost')}; ${absentLearner.before}`,
    typed: 'surfstore member remove "$NAMED" 1',
    status: 0,
    advice: /has passed: (.*)/,
    ...findsLostBlock,
  },
  {
    title: 'health with a block that is missing',
    source: 'blocks that files need are missing on',
    start: startCluster,
    before: `${withoutBlock('lost')}; ${absentLearner.before}; surfstore member remove "$NAMED" 1`,
    typed: 'surfstore health "$NAMED" --wait 60s',
    status: 0,
    advice: /are missing on .*: run (.*)/,
    ...findsLostBlock,
  },
  {
    title: 'health with a full block store',
    source: ['give it more room, or delete files', 'first run: surfstore history compact'],
    start: () => startCluster(1, { flags: ['--block-store-bytes-max', '6000'] }),
    before: `printf %04000d 1 >old; printf %04000d 2 >new; surfstore put "$NAMED" old; ! surfstore put "$NAMED" new
             ${untilPrinted('surfstore health "$NAMED"', 'it is full')}`,
    typed: 'surfstore health "$NAMED"',
    status: 1,
    advice: /delete files and run (.*)/,
    paste: (
      advice,
    ) => `surfstore rm "$NAMED" old; find "$NAMED_DATA/blocks" -type f -exec touch -t 200001010000 {} +
      ${advice.replace(/(.*), which spares.*first run: (.*)/, '$2; $1')}`,
    check: 'surfstore put "$NAMED" new',
    output: /stored new/,
  },
  {
    title: 'blocks gc that finds a damaged block in the bucket',
    source: 'is damaged, and a file needs it',
    start: startWithDamagedBucket,
    before: withoutBlock('lost'),
    typed: 'surfstore blocks gc "$NAMED"',
    status: 1,
    advice: /a file needs it: run (.*)/,
    ...findsLostBlock,
  },
  {
    title: 'member list of a member whose address is not known',
    source: 'knows no address of server',
    start: startWithShortFiles,
    typed: 'surfstore member list "$NAMED" --file',
    status: 1,
    advice: /give it one with (.*)/,
    check: 'surfstore member list "$NAMED" --file | diff - "$NAMED"',
    output: /server 2 has the address/,
  },
  {
    title: 'health with a backup that has stopped',
    source: 'if you have stopped it for good',
    start: startWithStaleBackup,
    typed: 'surfstore health "$NAMED" --wait 60s',
    status: 0,
    advice: /for good, run (.*)/,
    check: 'surfstore health "$NAMED"',
    output: /\nhealthy.*\n$/,
  },
  {
    title: 'health with a server that was moved to a wrong address',
    source: 'into the cluster file, and run surfstore member move',
    start: () => startCluster(3),
    before: `sed '$s/localhost:.*/localhost:'$FREE_PORT/ "$NAMED" >moved; surfstore member move moved 2
             ${untilPrinted('surfstore health "$NAMED"', 'its recorded address')}`,
    typed: 'surfstore health "$NAMED" --wait 60s',
    status: 0,
    advice: /into the cluster file, and run (.*)/,
    check: 'surfstore member list "$NAMED" --file | diff - "$NAMED"',
    output: /server 2 has the address/,
  },
];
