#!/usr/bin/env bash
# Exports the flags with which the checks build. A script reads this file in the root of the repository.
#
# With -trimpath, Go's cache finds a package by its content and not by its folder: clones, work trees and earlier releases share
# what they have compiled. No check uses a debugger, and the tables for one cost an eighth of the compiler's time.
# A build with other flags compiles all its dependencies again, so add to GOFLAGS, and do not replace it.
if [[ ${GOFLAGS-} != *.ci/gotool* ]]; then
  # shellcheck disable=SC2089 # go reads the quotes
  GOFLAGS="$(go env GOFLAGS) -trimpath -gcflags=all=-dwarf=false -ldflags=-w '-toolexec=\"$PWD/.ci/gotool\"'"
  # shellcheck disable=SC2090
  export GOFLAGS
fi
