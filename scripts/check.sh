#!/usr/bin/env bash
# The checks that take too long for `npm test`. Without arguments it lists them.
#
#   npm run check -- NAME [flags...]

set -eu
cd -P -- "$(dirname -- "${BASH_SOURCE[0]}")/.."

# Name | whether it runs the build or only the sources | command | purpose
checks='
scenarios    | build   | node dist/lab/sim/scenariosMain.js                 | scripted scenarios on the simulator, under many seeds
mutations    | sources | node lab/mutations/main.ts                         | reintroduces known bugs: the tests must detect each one
robustness   | build   | node lab/robustness/main.ts                        | workloads on real servers under faults: scenarios, and any combination
etcd         | build   | node lab/etcd/main.ts                              | the etcd API: compared with etcd, and used by real programs
http2        | sources | node --max-old-space-size=128 lab/http2/main.ts    | fuzzes the parsers of HTTP/2 and HPACK
applications | build   | node lab/applications/main.ts                      | `chaos --run` fails wrong programs, and passes correct ones
kubernetes   | build   | node lab/kubernetes/main.ts                        | the manifests: validated by kube-apiserver, and run in network namespaces
sync-plans   | sources | node lab/sim/sync/plansMain.ts                     | the plans of the sync client for random directory trees
sync-sim     | sources | node lab/sim/sync/main.ts                          | folders, clients, cluster and blocks on the simulator
backup-sim   | sources | node lab/sim/backup/main.ts                        | a directory of backups under prunes, copies, damage and wrong clocks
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
