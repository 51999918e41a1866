#!/usr/bin/env bash
# Builds the release of the last commit for this machine, also if the working tree has changes:
# .ci/release.d/last-commit.sh FOLDER
set -euo pipefail
clone=$(mktemp -d)
trap 'rm -rf "$clone"' EXIT
git clone -q --dissociate "$(dirname "$0")/../.." "$clone" # cyclonedx-gomod cannot read objects that a clone borrows
"$clone/.ci/release" "$1" "linux/$(go env GOHOSTARCH)"
