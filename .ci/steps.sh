# What .ci/run and .ci/nightly share. Sourcing this file installs what the project needs. The last line of their output is
# "N passed, N failed": mocha's own counts, and one for each other check. If a check cannot run on this machine, the line
# before says how many were skipped. They exit with 0 only when nothing failed.

set -u
cd -P -- "$(dirname -- "${BASH_SOURCE[0]}")/.." || exit 1
exec </dev/null
export CI=true

test_seconds_max=2400
# .ci/run runs the tests of test:compat that have this release in their titles, and .ci/nightly runs all the others.
last_release=$(grep -oP "^export const LAST_RELEASE = '\K\w+" lab/robustness/faults/upgrade.ts) || {
  echo 'lab/robustness/faults/upgrade.ts does not define LAST_RELEASE' >&2
  exit 1
}
# By this status a check that was begun says that it cannot be done here. It counts neither as passed nor as failed.
status_of_skipped=77
passed=0
failed=0
skipped=0
failures=()
counts=$(mktemp)
outputs=$(mktemp -d)
trap 'rm -rf "$counts" "$outputs"' EXIT

finish() {
  if [ "${#failures[@]}" -gt 0 ]; then printf '\nFAILED: %s' "${failures[@]}"; echo; fi
  if [ "$skipped" -gt 0 ]; then printf '%d skipped\n' "$skipped"; fi
  printf '%d passed, %d failed\n' "$passed" "$failed"
  [ "$failed" -eq 0 ]
  exit
}

failure() {
  printf 'FAILED: %s\n' "$*"
  failed=$((failed + 1))
  failures+=("$*")
}

# check NAME COMMAND...: runs the command and counts it as one.
check() {
  local name=$1
  shift
  printf '\n== %s\n' "$name"
  if "$@"; then passed=$((passed + 1)); else failure "$name"; fi
}

# begin NAME COMMAND...: like check, beside others; for what needs a core and no clock. `conclude` waits for all of them.
begun=()
begin() {
  local name=$1
  shift
  "$@" >"$outputs/${#begun[@]}" 2>&1 &
  begun+=("$! $name")
}

conclude() {
  local number
  for number in "${!begun[@]}"; do
    local pid=${begun[number]%% *} name=${begun[number]#* } status=0
    wait "$pid" || status=$?
    printf '\n== %s\n' "$name"
    cat "$outputs/$number"
    case $status in
      0) passed=$((passed + 1)) ;;
      "$status_of_skipped")
        printf 'SKIPPED: %s\n' "$name"
        skipped=$((skipped + 1))
        ;;
      *) failure "$name" ;;
    esac
  done
  begun=()
}

# apt_install PACKAGE...: where that is possible; the checks continue without them otherwise. Only downloads have a time
# limit, because an installation that is broken off leaves the packages of the machine in disorder.
download_seconds_max=600
apt_install() {
  if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
    echo "not root, or no apt-get: continuing without $*"
    return
  fi
  export DEBIAN_FRONTEND=noninteractive
  local limited=(timeout --kill-after=5 "$download_seconds_max")
  local install=(apt-get install -y -qq --no-install-recommends)
  if [ -z "$lists_are_new" ]; then
    "${limited[@]}" apt-get update -qq || echo 'apt-get update failed: continuing with the known lists'
    lists_are_new=yes
  fi
  { "${limited[@]}" "${install[@]}" --download-only "$@" && "${install[@]}" --no-download "$@"; } >/dev/null ||
    echo "apt-get cannot install $*: continuing without"
}
lists_are_new=

# The tests drive the servers with Python and, where it is offered, with the xmlrpc command of xmlrpc-c, which Debian
# keeps among that library's development files, and the pages with Chromium.
install_system_packages() {
  local missing=()
  command -v python3 >/dev/null || missing+=(python3)
  python3 -c 'import ensurepip' 2>/dev/null || missing+=(python3-venv)
  command -v xmlrpc >/dev/null || missing+=(libxmlrpc-core-c3-dev)
  command -v chromium >/dev/null || missing+=(chromium)
  [ "${#missing[@]}" -gt 0 ] || return 0
  printf '\n== system packages: %s\n' "${missing[*]}"
  local package
  for package in "${missing[@]}"; do apt_install "$package"; done
  command -v python3 >/dev/null || failure 'python3 is not installed'
}

# npm asks again when a request fails, but not when an answer breaks off in the middle. What has arrived stays in its
# cache, so another try goes on from there.
install_packages() {
  local try
  for try in 1 2 3 4; do
    npm ci --include=dev && return
    printf 'npm ci failed, try %d of 4\n' "$try"
    sleep $((try * 5))
  done
  return 1
}

# run_tests SCRIPT [FLAG...]: a script of package.json that runs mocha, whose tests are counted one by one.
run_tests() {
  printf '\n== %s\n' "$1"
  local status=0 tests_passed tests_failed
  : >"$counts"
  timeout --kill-after=30 "$test_seconds_max" npm run "$1" -- "${@:2}" \
    --reporter ./scripts/countingReporter.cjs --reporter-option "counts=$counts" || status=$?
  if ! read -r tests_passed tests_failed <"$counts"; then
    failure "$1 ended with status $status and without a summary"
    return
  fi
  mapfile -t -O "${#failures[@]}" failures < <(tail -n +2 "$counts")
  passed=$((passed + tests_passed))
  failed=$((failed + tests_failed))
  if [ "$((tests_passed + tests_failed))" -eq 0 ]; then
    failure "$1 ran no test"
  elif [ "$status" -ne 0 ] && [ "$tests_failed" -eq 0 ]; then
    failure "$1 ended with status $status"
  fi
}

work_tree() {
  git status --porcelain
}

unchanged_work_tree() {
  local now
  now=$(work_tree) || return 1
  [ "$now" = "$before" ] || {
    printf 'before:\n%s\nafter:\n%s\n' "$before" "$now"
    return 1
  }
}

before=$(work_tree)
install_system_packages

printf '\n== npm ci\n'
if ! install_packages; then
  failure 'npm ci'
  finish
fi
