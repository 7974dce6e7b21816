#!/usr/bin/env bash
# The script `prepare`, which npm runs when it packs or installs the package from its sources.
#
# To install from git, npm clones into a temporary folder, and runs a second `npm install` there for the packages that
# the build needs. In a global installation the second npm inherits `--global`: it installs no packages, and replaces
# the target folder with a link to the clone, which is deleted at the end. This script repairs both. Whatever was in
# the target folder is lost, so package.json bundles the dependencies, and they arrive with the package.

. "$(dirname -- "${BASH_SOURCE[0]}")/build.sh"
. "$build_root/scripts/start.sh"
require_node

target="${npm_config_global_prefix:-}/lib/node_modules/surfstore"
# npm sets this variable only for the second installation.
if [ -n "${_PACOTE_NO_PREPARE_:-}" ] && [ -L "$target" ] && [ "$target" -ef "$build_root" ]; then
  rm "$target"
  mkdir "$target"
  export npm_config_global=false npm_config_location=project
  # npm refuses `--allow-scripts` within a project, whose list is in package.json.
  unset npm_config_allow_scripts
  ensure_installed
fi
ensure_built
