#!/usr/bin/env bash
# Runs the manual's commands for Docker with Podman, which needs no daemon: .ci/release.d/container.sh RELEASE
#
# It needs root, and grove on the PATH. The container, its network and its volume exist only in new Linux namespaces.
set -euo pipefail
if [ $$ != 1 ]; then
  "$(dirname "$0")/../packages" podman crun iproute2 iptables
  exec timeout -s KILL 600 unshare --net --mount --pid --fork --kill-child --mount-proc "$0" "$@"
fi
commands=$(grep '^docker ' "$(dirname "$0")/../../cmd/grove/manual/install.md")
cd "$1"
ip link set lo up
for directory in /run /var/lib /dev/shm; do mount -t tmpfs none $directory; done
# Only crun runs a container without cgroups. It refuses a mix of cgroups v1 and v2, so this mount namespace has only v1 then.
! mountpoint -q /sys/fs/cgroup/unified || umount /sys/fs/cgroup/unified
printf '[containers]\ncgroups = "disabled"\ndefault_ulimits = []\n' >/run/containers.conf
docker() { CONTAINERS_CONF=/run/containers.conf podman --runtime crun --storage-driver vfs --cgroup-manager cgroupfs --events-backend none "$@"; }

read -r _ VERSION _ < <(grove version)
export VERSION
eval "${commands//amd64/$(dpkg --print-architecture)}"
grove --server 127.0.0.1:2181 --retry --timeout 2m create /greeting 'Hello, Grove!'
docker stop --all
echo 'ok: the commands of the manual start a container'
