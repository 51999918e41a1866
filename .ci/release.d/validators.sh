#!/usr/bin/env bash
# Builds the validator modules of a release, each with its third-party licences: .ci/release.d/validators.sh DIRECTORY
set -euo pipefail
mkdir -p "$1"
out=$(realpath "$1")
cd "$(dirname "$0")/../.."
.ci/packages clang lld wasi-libc libclang-rt-dev-wasm32
for name in javascript rego; do
  NOTICES=$out/THIRD-PARTY-$name.txt "examples/validators/$name/build.sh" "$out/$name.wasm"
done
cp examples/validators/javascript/grove.d.ts "$out/"
chmod 644 "$out"/*
