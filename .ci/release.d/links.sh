#!/usr/bin/env bash
# Checks the documents of an unpacked archive or package: .ci/release.d/links.sh FOLDER
#
# It fails if the folder has no README.md, or if a Markdown file in it links to a file that the folder lacks.
set -euo pipefail
folder=$(realpath "$1")
[ -s "$folder/README.md" ] || { echo "$folder has no README.md" >&2; exit 1; }
dead=0
while IFS= read -r -d '' page; do
  while read -r target; do
    case $target in *://* | mailto:* | '') continue ;; esac
    file=$(realpath -m "$(dirname "$page")/$target")
    [[ $file == "$folder"/* && -e $file ]] || { echo "$page: dead link to $target" >&2; dead=1; }
  done < <(grep -o '\]([^()]*)' "$page" | sed 's/^..//; s/[#)].*//')
done < <(find "$folder" -name '*.md' -print0)
exit "$dead"
