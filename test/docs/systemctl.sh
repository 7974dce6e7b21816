#!/usr/bin/env bash
# Stands in for systemctl where the manual is tested. It runs the commands of the units in packaging, with the
# paths of the machine moved below $MACHINE, and keeps each server's pid and log in $MACHINE/run.
set -eu
packaging=$(dirname -- "$(readlink -f -- "$0")")/../../packaging
mkdir -p "$MACHINE/run"

# setting NAME ID: its value in the unit, on one line, without the minus sign that makes it optional.
setting() {
  sed -e ':a' -e '/\\$/ { N; s/\\\n//; ba }' "$unit" | sed -n -E "s#^$1=-?##p" |
    sed -E "s#%i#$2#g; s#/(etc|var)/#$MACHINE&#g; s#[$][$]#\$#g"
}

start() {
  local file line
  unset "${!SURFSTORE_@}"
  line=$(setting Environment "$1")
  [ -z "$line" ] || export "${line?}"
  file=$(setting EnvironmentFile "$1")
  if [ -f "$file" ]; then
    while IFS= read -r line; do [[ $line != [A-Z]*=* ]] || export "${line?}"; done <"$file"
  fi
  exec </dev/null >>"$MACHINE/run/$1.log" 2>&1
  mkdir -p "$MACHINE/var/lib/$(setting StateDirectory "$1")"
  umask "$(setting UMask "$1")"
  bash -c "exec $(setting ExecStart "$1")" &
  echo $! >"$MACHINE/run/$1.pid"
  MAINPID=$! bash -c "$(setting ExecStartPost "$1")" || true
}

stop() {
  local pid
  pid=$(cat "$MACHINE/run/$1.pid")
  kill "$pid" 2>/dev/null || return 0
  # Where nothing collects orphans, an ended server stays as a zombie.
  while [[ $(cat "/proc/$pid/stat" 2>/dev/null) == *') '[!Z]' '* ]]; do sleep 0.05; done
}

restart() {
  stop "$1"
  start "$1"
}

verb=${1/enable/start}
jobs=()
for word in "${@:2}"; do
  [[ $word == surfstore[@-]* ]] || continue
  unit=$packaging/${word/@*/@}.service
  "$verb" "${word#surfstore@}" &
  jobs+=($!)
done
[[ " $* " != *' --no-block '* ]] || exit 0
for job in "${jobs[@]}"; do wait "$job"; done
