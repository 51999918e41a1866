#!/usr/bin/env bash
# Builds the module: build.sh OUTFILE
#
# Needs rustup, which installs the compiler in rust-toolchain.toml, or a recent Rust with the target wasm32-unknown-unknown.
# If NOTICES names a file, the script writes the licences of the crates and of Rust's library to it. That needs rustup.
set -euo pipefail
[ "$#" = 1 ] || { echo 'usage: build.sh OUTFILE' >&2; exit 2; }
out=$(cd "$(dirname "$1")" && pwd)/$(basename "$1")
[ -z "${NOTICES-}" ] || exec 8>"$NOTICES"
cd "$(dirname "$0")"
target=wasm32-unknown-unknown
command -v cargo >/dev/null || { echo 'build.sh: cargo is missing: install Rust with rustup' >&2; exit 1; }

# Builds from several clones share the compiled dependencies. The lock keeps a build from taking another build's module.
export CARGO_TARGET_DIR=${XDG_CACHE_HOME:-$HOME/.cache}/grove-guests/rego
mkdir -p "$CARGO_TARGET_DIR"
exec 9>"$CARGO_TARGET_DIR/lock"
! command -v flock >/dev/null || flock 9

# Two installations at the same time fail, so this step needs the lock too.
if command -v rustup >/dev/null; then
  rustup which cargo >/dev/null 2>&1 || rustup toolchain install --no-self-update
  [[ $(rustup target list --installed) == *$target* ]] || rustup target add $target
  PATH=$(dirname "$(rustup which cargo)"):$PATH # the system's Rust may come first, and be too old
fi

# Cargo hashes the absolute path of a dependency outside the workspace into its symbols. With the kit copied into the
# workspace, the module has the same bytes in every clone.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/kit"
cp -R Cargo.lock src "$work/"
cp -R ../../../sdk/guest/rust/{Cargo.toml,src} "$work/kit/"
chmod -R u+w "$work" # the source is read-only in Go's module cache
sed 's#../../../sdk/guest/rust#kit#' Cargo.toml >"$work/Cargo.toml"
cd "$work"

# Panic messages contain the paths of source files.
cargo fetch --quiet --locked --target $target
flags=()
for sources in "${CARGO_HOME:-$HOME/.cargo}"/registry/src/*; do flags+=("--remap-path-prefix=$sources=crates"); done
CARGO_ENCODED_RUSTFLAGS=$(IFS=$'\x1f' && echo "${flags[*]}")
export CARGO_ENCODED_RUSTFLAGS
cargo build --quiet --locked --release --target $target
install -m 644 "$CARGO_TARGET_DIR/$target/release/rego.wasm" "$out"
[ -n "${NOTICES-}" ] || exit 0

export LC_ALL=C
texts=$(rustc --print sysroot)/share/doc/rust/licenses
# notice TITLE FILE
notice() { printf '\n======== %s\n\n' "$1" && cat "$2"; } >&8
for licence in MIT Apache-2.0 Unicode-3.0; do
  notice "Rust's library, copyright The Rust Project Developers and Unicode, Inc.: $licence" "$texts/$licence.txt"
done
cargo tree --quiet --locked --target $target --edges normal,no-proc-macro --prefix none --no-dedupe --format '{p} {l}' |
  grep -Ev '^(rego|grove-guest) ' | sort -u | while read -r name version licence; do
  crate=("${CARGO_HOME:-$HOME/.cargo}"/registry/src/*/"$name-${version#v}")
  files=$(cd "${crate[0]}" && find . -type f \( -name 'LICEN[CS]E*' -o -name 'COPYING*' -o -name 'NOTICE*' \) | sort)
  case $name:$licence:$files in
  vstd:MIT: | verus_builtin:MIT:) notice "$name $version, by the Verus contributors: MIT" "$texts/MIT.txt" ;;
  *:) echo "build.sh: the crate $name has no licence file" >&2; exit 1 ;;
  esac
  for file in $files; do notice "$name $version, ${file#./}: $licence" "${crate[0]}/$file"; done
done
