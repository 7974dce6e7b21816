#!/usr/bin/env bash
# Installs Debian packages for the checks, without starting their services. Concurrent calls take turns.
#
#   bash scripts/aptInstall.sh PACKAGE...

set -eu
if [ "${SURFSTORE_INSTALL-}" = off ]; then
  echo "SURFSTORE_INSTALL is off: not installing $*" >&2
  exit 1
fi
if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
  echo "not root, or no apt-get: cannot install $*" >&2
  exit 1
fi
exec 9<"${BASH_SOURCE[0]}"
flock 9

# Packages start their services, unless this program exits with 101. The administrator's own policy is never replaced.
policy=/usr/sbin/policy-rc.d
if [ ! -e "$policy" ]; then
  trap 'rm -f "$policy"' EXIT
  printf '#!/bin/sh\nexit 101\n' >"$policy"
  chmod 755 "$policy"
fi

export DEBIAN_FRONTEND=noninteractive
# Only downloads have a time limit, because an interrupted installation leaves the packages of the machine in disorder.
limited=(timeout --kill-after=5 600)
install=(apt-get install -y -qq --no-install-recommends)
"${limited[@]}" apt-get update -qq || echo 'apt-get update failed: continuing with the known lists' >&2
"${limited[@]}" "${install[@]}" --download-only "$@" >/dev/null
"${install[@]}" --no-download "$@" >/dev/null 9<&-
