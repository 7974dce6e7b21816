#!/bin/sh
# Grades a server of the assignment, by any author. Installs and builds first when needed.

usage='usage: run-tester.sh --start LINE [--cwd DIR] [flags...]
  LINE   how one server is started, with {config} and {id} in it:
         ./run-tester.sh --cwd ~/my-project --start '"'"'python3 server.py {config} {id}'"'"'
  flags  run-tester.sh --help lists them; docs/course/students.md and docs/reference/grader.md explain them'

# Follows links to this script, to find the tree that it belongs to.
self=${BASH_SOURCE:-$0}
case $self in */*) ;; *) self=./$self ;; esac
while [ -L "$self" ]; do
  target=$(readlink -- "$self")
  case $target in /*) self=$target ;; *) self=${self%/*}/$target ;; esac
done
. "${self%/*}/scripts/start.sh"

require_arguments 1 "$@"
require_node
require_build
# The report says how to run it again.
export SURFSTORE_CALLED_AS=$0
exec node "$root/dist/chaos/grade/main.js" "$@"
