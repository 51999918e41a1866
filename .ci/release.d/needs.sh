#!/usr/bin/env bash
# Installs those of the named Debian packages that are missing: .ci/release.d/needs.sh PACKAGE...
set -euo pipefail
missing=()
for package; do
  [[ $(dpkg-query -W -f '${Status}' "$package" 2>/dev/null) == *'ok installed'* ]] || missing+=("$package")
done
[ "${#missing[@]}" -gt 0 ] || exit 0
apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=600)
[ "$(id -u)" = 0 ] || apt=(sudo "${apt[@]}")
"${apt[@]}" update
"${apt[@]}" install -y --no-install-recommends "${missing[@]}" >/dev/null
