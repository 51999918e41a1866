#!/bin/sh
# Compiles greet.wasm. The flags keep the folder and the state of Git out of it, so that the same source gives the same digest.
set -e
cd "$(dirname "$0")"
GOOS=wasip1 GOARCH=wasm go build -trimpath -buildvcs=false -buildmode=c-shared -o greet.wasm .
