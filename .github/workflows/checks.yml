# Runs .ci/run for every push and pull request, and all parts every night, each in its own job.
# .ci/README.md describes the checks.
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
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    env:
      TIER: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && 'long' || 'short' }}
    outputs:
      tier: ${{ steps.list.outputs.tier }}
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - name: List the parts
        id: list
        run: |
          . .ci/run.d/parts.sh
          declare -n parts=${TIER}_tier
          echo "tier=$TIER" >>"$GITHUB_OUTPUT"
          echo "parts=$(jq -cn '$ARGS.positional' --args "${parts[@]}")" >>"$GITHUB_OUTPUT"

  part:
    needs: plan
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300 # only against a hang
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.plan.outputs.parts) }}
    env:
      PART: ${{ matrix.part }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # .ci/upgrade builds the last release from the history
          persist-credentials: false

      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache-dependency-path: |
            go.sum
            .ci/**/go.sum

      - uses: mamba-org/setup-micromamba@v3
        if: needs.plan.outputs.tier == 'long'
        with:
          init-shell: none

      # Without this target, .ci/guests asks apt for a package of Debian that Ubuntu may lack. The runner's image includes rustup.
      - name: Install Rust's target for WebAssembly
        if: needs.plan.outputs.tier == 'long'
        run: rustup target add wasm32-unknown-unknown

      # The runner has cgroups v2, so .ci/kubernetes cannot start its own node. The runner's image includes kind.
      - name: Start a test cluster
        if: matrix.part == 'kubernetes'
        run: |
          kind create cluster --name grove --kubeconfig "$RUNNER_TEMP/kubeconfig" --wait 5m
          micromamba create --quiet --yes --prefix "$RUNNER_TEMP/helm" --channel conda-forge kubernetes-helm=4
          echo "$RUNNER_TEMP/helm/bin" >>"$GITHUB_PATH"
          {
            echo "TEST_KUBECONFIG=$RUNNER_TEMP/kubeconfig"
            echo 'TEST_CONTEXT=kind-grove'
            echo 'TEST_LOAD=kind load image-archive --name grove'
          } >>"$GITHUB_ENV"

      # The checks run as root, with the tools and caches of the runner's user.
      - name: Run the part
        run: |
          sudo git config --system --add safe.directory '*'
          sudo --preserve-env=TEST_KUBECONFIG,TEST_CONTEXT,TEST_LOAD \
            env "PATH=$PATH" "HOME=$HOME" CI=true "CI_RESULTS=$RUNNER_TEMP/results" .ci/run "$PART"

      - uses: actions/upload-artifact@v6
        if: needs.plan.outputs.tier == 'long'
        with:
          name: result-${{ matrix.part }}
          path: ${{ runner.temp }}/results
          if-no-files-found: error

      - name: Let the runner save Go's caches
        run: sudo chown -R "$(id -u)" "$(go env GOCACHE)" "$(go env GOMODCACHE)"

  # This job starts only if every part has passed, so .ci/run only prints the results and runs the census.
  census:
    needs: [plan, part]
    if: needs.plan.outputs.tier == 'long'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache: false

      - uses: actions/download-artifact@v7
        with:
          pattern: result-*
          merge-multiple: true
          path: ${{ runner.temp }}/results

      - name: Run the census
        run: CI_RESULTS=$RUNNER_TEMP/results .ci/run all --resume
