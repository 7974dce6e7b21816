name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  # Before a release.
  workflow_dispatch:

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        # The oldest supported release, and the maintained release that the manual recommends.
        node: [20, 24]
        script: >-
          ${{ fromJSON(
            github.event_name == 'schedule' && '["nightly deterministic", "nightly servers"]'
            || github.event_name == 'workflow_dispatch' && '["nightly programs"]'
            || '["run"]') }}
    # The scripts install Debian packages as root, and some tests create namespaces and mounts.
    container:
      image: node:${{ matrix.node }}-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: matrix.script == 'nightly programs'
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
      # Each night has the next turn of the scenarios, and new seeds for the simulators. .ci/run ignores it.
      - run: bash .ci/${{ matrix.script }} $(($(date +%s) / 86400 * 10007))
