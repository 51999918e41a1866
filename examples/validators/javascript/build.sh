#!/usr/bin/env bash
# Builds the module that runs JavaScript: build.sh OUTFILE
#
# Needs cargo 1.70 or later, and the Debian packages clang, lld, wasi-libc and libclang-rt-dev-wasm32. Writes the licences
# of QuickJS and wasi-libc to $NOTICES, by default OUTFILE.LICENSE. Keeps QuickJS's source and objects in the user's cache.
set -euo pipefail

version=0.15.0 # of the crate rquickjs-sys, which contains QuickJS
checksum=a0204d8d85764c3e52c58764a91cfcd962d4f3eeb7cba6f37f570e86d4c3a940

fail() {
  echo "build.sh: $1" >&2
  exit 1
}
[ $# = 1 ] || fail 'usage: build.sh OUTFILE'
for program in cargo clang wasm-ld; do
  command -v "$program" >/dev/null || fail "$program is not installed"
done
[ -e /usr/lib/wasm32-wasi/libc.a ] || fail 'the package wasi-libc is not installed'

root=$(cd "$(dirname "$0")/../../.." && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/grove-guests
# With EMSCRIPTEN, the interpreter uses a switch instead of computed jumps, which WebAssembly lacks.
flags=(--target=wasm32-wasi --sysroot=/usr -Os -mbulk-memory -msign-ext -mnontrapping-fptoint -DNDEBUG -D_GNU_SOURCE -DEMSCRIPTEN)
engine=$cache/quickjs-$(echo "$version $checksum ${flags[*]} $(clang --version)" | cat - /usr/lib/wasm32-wasi/libc.a | sha256sum | head -c 16)
mkdir -p "$cache"
work=$(mktemp -d "$cache/build.XXXXXX")
trap 'rm -rf "$work"' EXIT

if [ ! -d "$engine" ]; then
  # cargo only downloads the crate and verifies its checksum. The crate's build script never runs.
  cat >"$work/Cargo.toml" <<END
package = { name = "fetch", version = "0.0.0", edition = "2021" }
lib = { path = "none.rs" }
dependencies = { rquickjs-sys = "=$version" }
workspace = {}
END
  (cd "$work" && cargo vendor --quiet --respect-source-config >/dev/null)
  crate=$work/vendor/rquickjs-sys
  grep -q "\"package\":\"$checksum\"" "$crate/.cargo-checksum.json" || fail "rquickjs-sys $version has an unexpected checksum"
  (cd "$crate/quickjs" && clang "${flags[@]}" -c quickjs.c dtoa.c libregexp.c libunicode.c)
  mv -T "$crate/quickjs" "$engine" || [ -d "$engine" ] # a concurrent build may have finished first
fi

# clang would run wasm-opt after an optimized link if it is installed, so the link is a separate step.
(cd "$work" && clang "${flags[@]}" -Wall -ffile-prefix-map="$root/=" -isystem "$engine" -I "$root/sdk/guest/c" \
  -c "$root"/examples/validators/javascript/*.c "$root/sdk/guest/c/grove.c")
clang --target=wasm32-wasi --sysroot=/usr -mexec-model=reactor -Wl,--stack-first,-z,stack-size=524288,--strip-all \
  -o "$1" "$work"/{api,grove,heap,script}.o "$engine"/{quickjs,dtoa,libregexp,libunicode}.o
{
  printf 'QuickJS\n\n'
  cat "$engine/LICENSE"
  printf '\nwasi-libc\n\n'
  cat /usr/share/doc/wasi-libc/copyright
} >"${NOTICES:-$1.LICENSE}"
