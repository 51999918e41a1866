#!/usr/bin/env bash
# Builds the release of the last commit for this machine, also if the working tree has changes:
# .ci/release.d/last-commit.sh FOLDER
set -euo pipefail
clone=$(mktemp -d)
trap 'rm -rf "$clone"' EXIT
git clone -q "$(dirname "$0")/../.." "$clone"
"$clone/.ci/release" "$1" "linux/$(go env GOHOSTARCH)"
