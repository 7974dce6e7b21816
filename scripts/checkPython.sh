#!/usr/bin/env bash
# Lints the Python package and the programs that use it, checks its types, and installs it from a wheel.
# The tools go into an environment under node_modules: from conda-forge if micromamba is installed, and else by pip.

set -eu
cd -P -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
export PYTHONDONTWRITEBYTECODE=1 PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_ROOT_USER_ACTION=ignore
tools=$PWD/node_modules/.cache/python
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

pinned=(ruff==0.14.10 mypy==1.19.1 flit-core==3.12.0)
if [ "$(cat "$tools/pinned" 2>/dev/null)" != "${pinned[*]}" ]; then
  rm -rf "$tools"
  if command -v micromamba >/dev/null; then
    micromamba create -y -q -p "$tools" -c conda-forge python=3.11 pip "${pinned[@]}"
  else
    python3 -m venv "$tools"
    "$tools/bin/pip" install --quiet "${pinned[@]}"
  fi
  echo "${pinned[*]}" >"$tools/pinned"
fi

sources=(python test/clients lab/applications/sharedCounter.py lab/bench lab/robustness/workloads)
"$tools/bin/ruff" check --no-cache --config python/pyproject.toml "${sources[@]}"
"$tools/bin/ruff" format --no-cache --config python/pyproject.toml --check "${sources[@]}"
"$tools/bin/mypy" --config-file python/pyproject.toml --cache-dir "$work/mypy" python/surfstore test/clients/typed_program.py

"$tools/bin/pip" wheel --quiet --no-build-isolation --no-index --wheel-dir "$work" ./python
"$tools/bin/pip" install --quiet --no-index --no-compile --target "$work/site" "$work"/surfstore-*.whl
diff -r -x __pycache__ python/surfstore "$work/site/surfstore"
cmp LICENSE "$work"/site/surfstore-*.dist-info/licenses/LICENSE
grep -q '^# surfstore' "$work"/site/surfstore-*.dist-info/METADATA || { echo "the wheel has no description" && exit 1; }
version=$(node -p 'require("./package.json").version')
[ -d "$work/site/surfstore-$version.dist-info" ] || { echo "python/surfstore/__init__.py needs the version $version" && exit 1; }
