#!/usr/bin/env bash
# The checks and measurements that take too long for `npm test`. Without arguments it lists them.
#
#   npm run check -- NAME [flags...]

set -eu
cd -P -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
PATH=$PWD/node_modules/.bin:$PATH

# Name | whether it runs the build or only the sources | command | purpose
checks='
scenarios    | build   | node dist/lab/sim/scenariosMain.js                 | scripted scenarios on the simulator, under many seeds
mutations    | sources | node lab/mutations/main.ts                         | reintroduces known bugs: the tests must detect each one
robustness   | build   | node lab/robustness/main.ts                        | workloads on real servers under faults: scenarios, and any combination
overload     | build   | node lab/overload/main.ts                          | bursts and stalled clients of every operation, in a small heap
kills        | build   | node lab/system/main.ts kills                      | kills real servers under load, and checks the client history
field        | build   | node lab/system/main.ts                            | system tests: real servers with cut or slow links, slow or lost disks
locks        | build   | node lab/system/main.ts locks                      | `surfstore lock` from four shells under faults: no two commands overlap
etcd         | build   | node lab/etcd/main.ts                              | the etcd API: compared with etcd, and used by real programs
http2        | sources | node --max-old-space-size=128 lab/http2/main.ts    | fuzzes the parsers of HTTP/2 and HPACK
applications | build   | node lab/applications/main.ts                      | `chaos --run` fails wrong programs, and passes correct ones
kubernetes   | build   | node lab/kubernetes/main.ts                        | the manifests: validated by kube-apiserver, and run in network namespaces
soak         | build   | node lab/bench/soak.ts                             | memory over a million updates, restarts, a replaced disk
large-writes | build   | node lab/bench/largeWrites.ts                      | how the largest writes disturb a cluster
large-ranges | build   | mocha test/e2e/largeDeletions.ts                   | the largest deletions and reads, under 100 watchers and in a small heap
large-store  | build   | node lab/bench/largeStore.ts                       | restart, listing and the cost of one change with many files
capacity     | build   | node lab/bench/capacity/main.ts                    | memory, disk and pauses of a large store under maintenance; also of etcd
sync-plans   | sources | node lab/sim/sync/plansMain.ts                     | the plans of the sync client for random directory trees
sync-sim     | sources | node lab/sim/sync/main.ts                          | folders, clients, cluster and blocks on the simulator
backup-sim   | sources | node lab/sim/backup/main.ts                        | a directory of backups under prunes, copies, damage and wrong clocks
sync-folders | build   | node lab/system/foldersMain.ts                     | two real folders, with killed clients and crashed servers
sync-speed   | build   | bash scripts/radosgw.sh tsx lab/bench/syncSpeed.ts | the time of a sync, beside rclone and rsync
follow-cost  | build   | node lab/bench/followCost.ts                       | the cost of a continuous backup, and the time of its restore
lock-crowd   | build   | node lab/bench/lockCrowd.ts                        | the time in which 1,000 tasks of one client take one lock
http-servers | sources | node lab/bench/httpServers.ts                      | the rates of our HTTP/1.1 and HTTP/2 servers, beside those of Node.js
watch-cost   | build   | node lab/bench/watchCost.ts                        | the cost of one change in a watched folder, beside Syncthing
grade-matrix | build   | node test/chaos/grade/matrixMain.ts                | grades right and broken servers, and checks the grades
browser-runs | sources | node test/lab/playground/chromiumRunsMain.ts       | the Raft page gives the same runs in Chromium and Node.js
'

list() {
  local name purpose
  printf 'usage: npm run check -- NAME [flags...]\n\n'
  while IFS='|' read -r name _ _ purpose; do
    [ -z "$name" ] || printf '  %s%s\n' "$name" "$purpose"
  done <<<"$checks"
}

case ${1---help} in
  -h | --help)
    list
    exit 0
    ;;
esac

found=''
while IFS='|' read -r name needs command _; do
  [ "${name%% *}" != "$1" ] || { found=$command && break; }
done <<<"$checks"
if [ -z "$found" ]; then
  printf 'surfstore: there is no check "%s"\n' "$1" >&2
  list >&2
  exit 2
fi

shift
[ "${needs// /}" = sources ] || bash scripts/ready.sh
# The loader of the tests runs TypeScript with less CPU time than tsx.
[[ $found != ' node '*.ts* ]] || found=${found/node/node --import ./test/support/loader.mjs}
# Unquoted: the words of the command.
exec $found "$@"
