#!/usr/bin/env bash
# Prepares an npm script that runs the build: checks Node.js, and installs and builds where that is needed.

. "$(dirname -- "${BASH_SOURCE[0]}")/start.sh"
require_node
require_build
