# shellcheck shell=bash
# shellcheck disable=SC2154 # judge.sh sets work
# Builds images, and loads them into the cluster. The scripts of a run share the archives in the directory $IMAGES.

# load_image ARCHIVE: loads an image, and prints its name.
load_image() {
  $TEST_LOAD "$1" >&2
  tar -xOf "$1" manifest.json | jq -r '.[0].RepoTags[0]'
}

# build_grove SOURCE VERSION ARCHIVE: writes an image as a release does. Its members wait four times as long for each other, so that
# a busy machine causes no election.
build_grove() {
  local module stage=$work/grove-$2
  module=$(go list -m)
  CGO_ENABLED=0 go -C "$1" build -buildvcs=false -o "$stage/" \
    -ldflags "-s -X $module/core/replica.linkedSlowdown=4 -X $module/adapters/etcd/internal/store.linkedSlowdown=4" ./cmd/grove
  touch "$stage/"{LICENSE,THIRD-PARTY.txt}
  go -C .ci/release.d run ./image -version "$2" -arch "$(go env GOHOSTARCH)" "$stage" "$stage.tar"
  mv "$stage.tar" "$3"
}

# source_of VERSION prints a directory with the source of a release.
source_of() { .ci/source-of "$(grep -F " $1 " .ci/releases | cut -d ' ' -f 1)"; }

# released_image: loads the image of the last release, and prints its name.
released_image() {
  local last
  last=$(tail -n 1 .ci/releases | cut -d ' ' -f 2)
  [ -e "$IMAGES/$last.tar" ] || build_grove "$(source_of "$last")" "$last-test" "$IMAGES/$last.tar" >&2
  load_image "$IMAGES/$last.tar"
}

# make_image NAME DIRECTORY [BASE.tar]: loads an image with the files of the directory, and prints its name with the tag.
make_image() {
  python3 .ci/kubernetes.d/image.py "$work/$1.tar" "$@"
  load_image "$work/$1.tar"
}

# add_programs DIRECTORY PROGRAM...: copies programs of this machine to DIRECTORY/usr/bin, with their shared libraries.
add_programs() {
  local program path
  for program in "${@:2}"; do
    path=$(type -P "$program")
    install -D -t "$1/usr/bin" "$path"
    { ldd "$path" 2>/dev/null | grep -o '/[^ ]*' || true; } | xargs -r cp --parents --dereference --update -t "$1"
  done
}
