# Builds and publishes a release for a tag such as v1.2.3. .ci/README.md has the steps.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

jobs:
  # The build runs the scripts of dependencies, so this job has no permission to publish.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    outputs:
      registry: ${{ steps.build.outputs.registry }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache: false

      - name: Build the files
        id: build
        run: |
          export REGISTRY=ghcr.io/${GITHUB_REPOSITORY_OWNER,,} # a registry allows no capital letters
          echo "registry=$REGISTRY" >>"$GITHUB_OUTPUT"
          RELEASE_TAG=$GITHUB_REF_NAME .ci/release "$RUNNER_TEMP/release"

      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: ${{ runner.temp }}/release
          compression-level: 0
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      REGISTRY: ${{ needs.build.outputs.registry }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - uses: actions/download-artifact@v7
        with:
          name: release
          path: ${{ runner.temp }}/release

      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none

      - name: Install helm and oras
        run: |
          micromamba create --quiet --yes --prefix "$RUNNER_TEMP/tools" --channel conda-forge kubernetes-helm=4 oras=1
          echo "$RUNNER_TEMP/tools/bin" >>"$GITHUB_PATH"

      - name: Push the image, the script engines and the chart
        env:
          TOKEN: ${{ github.token }}
        run: |
          oras login "${REGISTRY%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login "${REGISTRY%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          .ci/publish "$RUNNER_TEMP/release" >"$RUNNER_TEMP/notes.md"

      - name: Publish the files and their checksums
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --title "Grove $GITHUB_REF_NAME" \
            --notes-file "$RUNNER_TEMP/notes.md" "$RUNNER_TEMP"/release/*
