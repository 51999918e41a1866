# Runs .ci/run for every push and pull request, and `.ci/run all` every night. .ci/README.md describes the checks.
name: checks

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch: # runs all checks, as at night

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 300 # only against a hang
    env:
      TIER: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && 'all' || '' }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # .ci/upgrade builds the earlier releases from the history
          persist-credentials: false

      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache-dependency-path: |
            go.sum
            .ci/**/go.sum

      - uses: mamba-org/setup-micromamba@v2
        if: env.TIER == 'all'
        with:
          init-shell: none

      # The checks run as root, with the tools and caches of the runner's user.
      - name: Run the checks
        run: |
          sudo git config --system --add safe.directory '*'
          sudo env "PATH=$PATH" "HOME=$HOME" CI=true .ci/run ${TIER:+"$TIER"}

      - name: Let the runner save Go's caches
        run: sudo chown -R "$(id -u)" "$(go env GOCACHE)" "$(go env GOMODCACHE)"
