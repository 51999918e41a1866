#!/usr/bin/env bash
# Runs the manual's commands for pip, npm and Maven, which .ci/manual cannot run without a network:
# .ci/release.d/libraries.sh
set -euo pipefail
cd "$(dirname "$0")/../.."
.ci/packages python3-venv default-jdk-headless maven
command -v npm >/dev/null || .ci/packages nodejs npm
export SOURCE=$PWD PIP_QUIET=1 PIP_DISABLE_PIP_VERSION_CHECK=1 npm_config_audit=false npm_config_fund=false
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
echo '{}' >package.json

grep -hE '^(python3 -m venv|venv/bin/pip install|npm install|mvn -q -f "[$]SOURCE/sdk/java/grove-nats"|cp .*/grove-nats/target/[^ ]*) ' "$SOURCE"/cmd/grove/manual/*.md \
  "$SOURCE/examples/python/pyzookeeper/README.md" | awk '!seen[$0]++' >commands
bash -ex commands
venv/bin/python -I -c 'import grove_frontend, grove_nats, kazoo, nats, pyzookeeper'
node --input-type=module -e 'import "grove-nats"; import "@nats-io/transport-node"; import "zod"'
javap -cp 'lib/*' io.github.grovecoordination.nats.GroveConnection io.nats.client.Nats >/dev/null
# Programs may require version 1.0 of the libraries.
venv/bin/pip install --no-index 'grove-frontend>=1.0' 'grove-nats>=1.0'
echo 'ok: the commands of the manual install the libraries'
