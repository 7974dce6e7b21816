#!/bin/sh
# Makes a folder and the store equal, once: the client of the course, see docs/teams/files.md. Installs and builds first when
# needed.

usage='usage: run-client.sh HOST:PORT BASEDIR BLOCKSIZE [flags...]
  HOST:PORT  any server of the cluster, or a cluster file; the client finds the leader
  BASEDIR    the folder that is synced; its subfolders and dotfiles are skipped without --tree
  BLOCKSIZE  block size in bytes, such as 4096
  flags      are passed on to `surfstore sync`; run-client.sh HOST:PORT BASEDIR BLOCKSIZE --help lists them'

# Follows links to this script, to find the tree that it belongs to.
self=${BASH_SOURCE:-$0}
case $self in */*) ;; *) self=./$self ;; esac
while [ -L "$self" ]; do
  target=$(readlink -- "$self")
  case $target in /*) self=$target ;; *) self=${self%/*}/$target ;; esac
done
. "${self%/*}/scripts/start.sh"

answer_help "$@"
require_arguments 3 "$@"
require_node
require_build

# The course's client skips subfolders and dotfiles.
profile=--flat
for argument in "$@"; do
  if [ "$argument" = --tree ]; then profile=--tree; fi
done

exec node "$root/dist/src/cli/main.js" sync "$profile" "$@"
