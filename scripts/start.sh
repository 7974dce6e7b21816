# The common start of run-server.sh, run-client.sh, run-tester.sh and ready.sh. They may have been started by any sh,
# so they and the first lines here use nothing of bash. A script sets `usage` first, and gets `root` and the functions.

if [ -z "${BASH_VERSION-}" ]; then
  if command -v bash >/dev/null; then exec bash "$0" "$@"; fi
  echo 'surfstore: this script needs bash: install it (Alpine Linux: apk add bash), then start again' >&2
  exit 1
fi

set -eu

root=$(CDPATH='' cd -P -- "${BASH_SOURCE[0]%/*}/.." && pwd)

# answer_help ARGUMENT...: ends with the usage when the first argument asks for it.
answer_help() {
  case ${1-} in
    -h | --help)
      printf '%s\n' "$usage"
      exit 0
      ;;
  esac
}

# require_arguments COUNT ARGUMENT...
require_arguments() {
  [ $(($# - 1)) -lt "$1" ] || return 0
  printf '%s\n' "$usage" >&2
  exit 2
}

# Ends with one line when Node.js is missing, too old or faulty. src/process/nodeCheck.ts repeats the last check.
require_node() {
  local version major minor advice='install Node.js ^20.15 || >=22.2 <22.7 || >=22.8'
  version=$(node --version 2>/dev/null) || version=none
  major=${version#v}
  minor=${major#*.}
  major=${major%%.*}
  minor=${minor%%.*}
  if [ "$version" = none ]; then
    echo "surfstore: node is not on the PATH: $advice" >&2
    exit 1
  elif [ "$major" -lt 20 ] || { [ "$major" -eq 20 ] && [ "$minor" -lt 15 ]; }; then
    echo "surfstore: node is $version: $advice" >&2
    exit 1
  elif [ "$version" = v22.7.0 ]; then
    echo "surfstore: node is $version, which corrupts text that is not ASCII (nodejs/node issue 54521): $advice" >&2
    exit 1
  fi
}

# Installs and builds where that is needed.
require_build() {
  . "$root/scripts/build.sh"
  ensure_ready
}
