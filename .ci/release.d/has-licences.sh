#!/usr/bin/env bash
# Checks the licences in the archive, the packages and the image of a release for one Linux system:
# .ci/release.d/has-licences.sh FOLDER
#
# Each must have Grove's licence, and the licence and the notice of Go and of every module that its program names.
set -euo pipefail
release=$(realpath "$1")
cd "$(dirname "$0")/../.."
.ci/packages libarchive-tools jq
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# check NAME PROGRAM FOLDER: compares the licences in the folder with those in the source of the program's modules.
check() {
  local texts modules folders folder file
  cmp LICENSE "$3/LICENSE"
  texts=$(<"$3/THIRD-PARTY.txt")
  modules=$(go version -m "$2" | awk '$1 == "dep" { print $2 "@" $3 }')
  [ -n "$modules" ] || { echo "FAILED: the program in the $1 names no modules"; exit 1; }
  for module in $modules; do
    [[ $texts == *"$module"* ]] || { echo "FAILED: the $1 does not name $module"; exit 1; }
  done
  folders=$(go env GOROOT && cut -d@ -f1 <<<"$modules" | xargs go list -m -f '{{.Dir}}')
  while read -r folder; do
    for file in "$folder"/{LICEN,COPYING,NOTICE}*; do
      [[ $file != */go-digest@v1.0.0/LICENSE.docs ]] || continue # covers only documents, which no release has
      [[ ! -f $file || $texts == *"$(<"$file")"* ]] || { echo "FAILED: the $1 lacks the text of $file"; exit 1; }
    done
  done <<<"$folders"
  echo "ok: the $1 has the licences of Go and of $(wc -l <<<"$modules") modules"
}

export LC_ALL=C # bash compares bytes faster than characters
mkdir "$work"/{archive,deb,rpm,layout,image}
tar -xzf "$release"/*.tar.gz --strip-components 1 -C "$work/archive"
dpkg-deb --extract "$release"/*.deb "$work/deb"
bsdtar -xf "$release"/*.rpm -C "$work/rpm"
tar -xf "$release"/*.oci.tar -C "$work/layout"
jq -r '.[0].Layers[]' "$work/layout/manifest.json" | while read -r layer; do
  tar -xf "$work/layout/$layer" -C "$work/image"
done

check archive "$work/archive/grove" "$work/archive"
for kind in deb rpm image; do
  check "$kind" "$work/$kind/usr/bin/grove" "$work/$kind/usr/share/licenses/grove"
done

for jar in "$release"/*[0-9].jar; do cmp LICENSE <(bsdtar -xOf "$jar" META-INF/LICENSE); done

for pair in javascript:Bellard javascript:wasi-libc rego:regorus rego:Microsoft "rego:Rust's library"; do
  grep -qF "${pair#*:}" "$work/archive/validators/THIRD-PARTY-${pair%:*}.txt" ||
    { echo "FAILED: the licences of ${pair%:*}.wasm do not name ${pair#*:}"; exit 1; }
done
for kind in deb rpm image; do diff -r "$work/archive/validators" "$work/$kind/usr/share/grove/validators"; done
echo 'ok: the archive, the packages and the image have the same validator modules, with their licences'
