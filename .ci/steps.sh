# What .ci/run and .ci/nightly share. The last line of their output is "N passed, N failed": mocha's own counts, and one
# for each other check. If a check cannot run on this machine, the line before says how many were skipped. They exit with
# 0 only when nothing failed.

set -u
cd -P -- "$(dirname -- "${BASH_SOURCE[0]}")/.." || exit 1
exec </dev/null
export CI=true

test_seconds_max=2400
# .ci/run runs the long tests that have this release in their titles, and .ci/nightly runs all the others.
last_release=$(grep -oP "^export const LAST_RELEASE = '\K\w+" lab/robustness/faults/upgrade.ts) || {
  echo 'lab/robustness/faults/upgrade.ts does not define LAST_RELEASE' >&2
  exit 1
}
# By this status a check says that it cannot be done here. It counts neither as passed nor as failed.
status_of_skipped=77
passed=0
failed=0
skipped=0
failures=()
results=$(mktemp -d)
trap 'rm -rf "$results"' EXIT
begun=()
for signal in INT TERM HUP; do trap "interrupt $signal" "$signal"; done
export TEST_FILE_TIMES=$results/file-times
: >"$results/step-times"

interrupt() {
  local number
  stop_descendants $$
  for number in "${!begun[@]}"; do
    printf '\n== %s (interrupted)\n' "${begun[number]#* }"
    cat "$results/$number.output"
  done
  exit $((128 + $(kill -l "$1")))
}

# A signal to this script, or to its process group, would not reach every step.
stop_descendants() {
  local child
  for child in $(pgrep -P "$1"); do
    stop_descendants "$child"
    kill "$child" 2>/dev/null
  done
}

# print_times TITLE: prints the lines "SECONDS NAME" of its input as minutes and seconds.
print_times() {
  local seconds name
  printf '\n== %s\n' "$1"
  while read -r seconds name; do printf '%4d:%02d  %s\n' $((seconds / 60)) $((seconds % 60)) "$name"; done
}

# finish [LINE...]: prints the times, these lines and the counts, and exits.
finish() {
  if [ -s "$TEST_FILE_TIMES" ]; then sort -rn "$TEST_FILE_TIMES" | sed -n 1,10p | print_times 'the slowest test files'; fi
  { sort -rn "$results/step-times" && echo "$SECONDS in total"; } | print_times 'the time of each step'
  if [ "${#failures[@]}" -gt 0 ]; then printf '\nFAILED: %s' "${failures[@]}"; echo; fi
  if [ "$#" -gt 0 ]; then printf '%s\n' "$@"; fi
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

# timed NUMBER NAME COMMAND...: runs a step, and records its time and its use of the CPU.
timed() {
  local counts=$results/$1.counts TIMEFORMAT="%0R $2 (%P%% of a core)"
  { time { "${@:3}"; } 2>&3 3>&-; } 3>&2 2>>"$results/step-times"
}

# tally NUMBER NAME STATUS: counts a step that has ended as one check, or its tests one by one.
tally() {
  local counts=$results/$1.counts name=$2 status=$3 tests_passed tests_failed tests_skipped
  if [ ! -e "$counts" ]; then
    case $status in
      0) passed=$((passed + 1)) ;;
      "$status_of_skipped")
        printf 'SKIPPED: %s\n' "$name"
        skipped=$((skipped + 1))
        ;;
      *) failure "$name" ;;
    esac
  elif ! read -r tests_passed tests_failed tests_skipped <"$counts"; then
    failure "$name ended with status $status and without a summary"
  else
    mapfile -t -O "${#failures[@]}" failures < <(tail -n +2 "$counts" | sed "s/^/$name: /")
    passed=$((passed + tests_passed))
    failed=$((failed + tests_failed))
    skipped=$((skipped + tests_skipped))
    if [ "$((tests_passed + tests_failed))" -eq 0 ]; then
      failure "$name ran no test"
    elif [ "$status" -ne 0 ] && [ "$tests_failed" -eq 0 ]; then
      failure "$name ended with status $status"
    fi
  fi
}

# check NAME COMMAND...: runs a step, and shows its output at once.
step_count=0
check() {
  step_count=$((step_count + 1))
  printf '\n== %s\n' "$1"
  # Bash handles a signal during `wait`, but not while a command runs in the foreground.
  timed "$step_count" "$@" &
  wait $!
  tally "$step_count" "$1" $?
}

# begin NAME COMMAND...: runs a step beside others. `conclude` shows its output.
begin() {
  step_count=$((step_count + 1))
  timed "$step_count" "$@" >"$results/$step_count.output" 2>&1 &
  begun[step_count]="$! $1"
}

# conclude [COUNT]: waits until all begun steps have ended, or all but COUNT.
conclude() {
  local number pid name
  while [ "${#begun[@]}" -gt "${1-0}" ]; do
    sleep 0.2
    for number in "${!begun[@]}"; do
      pid=${begun[number]%% *} name=${begun[number]#* }
      if kill -0 "$pid" 2>/dev/null; then continue; fi
      printf '\n== %s\n' "$name"
      cat "$results/$number.output"
      wait "$pid"
      tally "$number" "$name" $?
      unset 'begun[number]'
    done
  done
}

# run_tests COMMAND...: makes a step of a command that runs mocha in parallel, and that takes further flags of mocha.
run_tests() {
  : >"$counts"
  timeout --kill-after=30 "$test_seconds_max" "$@" --require ./scripts/fileTimes.cjs \
    --reporter ./scripts/countingReporter.cjs --reporter-option "counts=$counts"
}

apt_install() {
  bash scripts/aptInstall.sh "$@" || echo "continuing without $*"
}

# npm asks again when a request fails, but not when an answer breaks off in the middle. What has arrived stays in its
# cache, so another try goes on from there.
npm_ci() {
  local try
  for try in 1 2 3 4; do
    npm ci --include=dev && return
    printf 'npm ci failed, try %d of 4\n' "$try"
    sleep $((try * 5))
  done
  return 1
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

install_packages() {
  printf '\n== npm ci\n'
  if ! timed 0 'npm ci' npm_ci; then
    failure 'npm ci'
    finish
  fi
  # Node.js parses these certificates at every start. Only npm needs them, unless npm has a file of its own.
  [ "$(npm config get cafile)" = null ] || unset NODE_EXTRA_CA_CERTS
}

before=$(work_tree)
