#!/usr/bin/env bash
# Builds the jars of all Java libraries, and copies them and their POMs to a folder: .ci/release.d/jars.sh FOLDER VERSION
set -euo pipefail
out=$(realpath "$1") version=$2
cd "$(dirname "$0")/../.."
.ci/packages default-jdk-headless maven
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git -c tar.umask=022 archive HEAD LICENSE sdk/java | tar -x -C "$work"
stamp=$(git log -1 --format=%ct)
cd "$work/sdk/java"
mvn --batch-mode --quiet package -Dmaven.test.skip -Dproject.build.outputTimestamp="$stamp"
cp pom.xml "$out/grove-parent-$version.pom"
for pom in */pom.xml; do
  module=${pom%/*}
  cp "$pom" "$out/$module-$version.pom"
  cp "$module/target/$module-$version"{,-sources,-javadoc}.jar "$out/"
done
