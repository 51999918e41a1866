#!/usr/bin/env bash
# Runs the manual's commands for Docker and its Compose file with Podman, which needs no daemon: .ci/release.d/container.sh RELEASE
#
# It needs root, and grove on the PATH. The container, its network and its volume exist only in new Linux namespaces.
set -euo pipefail
if [ $$ != 1 ]; then
  "$(dirname "$0")/../packages" podman crun iproute2 iptables netavark aardvark-dns docker-compose curl jq
  exec timeout -s KILL 600 unshare --net --mount --pid --fork --kill-child --mount-proc "$0" "$@"
fi
manual=$(realpath "$(dirname "$0")/../../cmd/grove/manual/install.md")
commands=$(grep '^docker ' "$manual")
cd "$1"
ip link set lo up
for directory in /run /var/lib /dev/shm; do mount -t tmpfs none $directory; done
# Only crun runs a container without cgroups. It refuses a mix of cgroups v1 and v2, so this mount namespace has only v1 then.
! mountpoint -q /sys/fs/cgroup/unified || umount /sys/fs/cgroup/unified
printf '[containers]\ncgroups = "disabled"\ndefault_ulimits = []\n[network]\nnetwork_backend = "netavark"\nnetwork_config_dir = "/run/networks"\n' >/run/containers.conf
docker() { CONTAINERS_CONF=/run/containers.conf podman --runtime crun --storage-driver vfs --cgroup-manager cgroupfs --events-backend none "$@"; }

read -r _ VERSION _ < <(grove version)
export VERSION
eval "${commands//amd64/$(dpkg --print-architecture)}"
grove --server 127.0.0.1:2181 --retry --timeout 2m create /greeting 'Hello, Grove!'
docker stop --all
echo 'ok: the commands of the manual start a container'

image=$(docker images --format '{{.Repository}}:{{.Tag}}')
# eventually COMMAND...: tries for a minute, and then shows the last failure.
eventually() {
  local end=$((SECONDS + 60))
  until "$@" >/run/said 2>&1; do
    [ $SECONDS -lt $end ] || { echo "failed: $*" && cat /run/said && return 1; }
    sleep 0.5
  done
}
# Podman ignores the health check of an OCI image, so this function reads it from the archive.
archive=$(echo "$PWD"/grove-*-"$(dpkg --print-architecture)".oci.tar)
mapfile -t health < <(tar -xOf "$archive" "$(tar -xOf "$archive" manifest.json | jq -r '.[0].Config')" | jq -r '.config.Healthcheck.Test[1:][]')
healthy() { docker exec "$1" "${health[@]}"; }
mkdir /run/work
cd /run/work

docker run -d --name flags -p 127.0.0.1:2182:2181 "$image" serve --log.level debug
eventually grove --server 127.0.0.1:2182 ls /
eventually healthy flags
echo "ok: a container with flags keeps the image's settings"

grove init --members grove1 >/dev/null
mv grove-cluster secured
grove init --members grove1,grove2,grove3 >/dev/null
chown -R 65532:65532 secured grove-cluster
docker run -d --name secured --hostname grove1 --read-only -v "$PWD/secured/members/n1:/etc/grove:ro" "$image"
docker run -d --name lonely --hostname grove1 --network none -v "$PWD/grove-cluster/members/n1:/etc/grove:ro" "$image"
eventually healthy secured
isUnhealthy() { ! healthy lonely 2>/run/why && grep 'does not serve clients: ' /run/why; }
eventually isUnhealthy
docker stop --all
echo 'ok: a secured member is healthy, and a member without a quorum is not'

# shellcheck disable=SC2016 # these are backticks of Markdown
sed -n '/^```yaml/,/^```$/{/^```/d;p}' "$manual" >compose.yaml
cat >>compose.yaml <<'END'
  tests:
    image: grove:${VERSION}
    command: --server grove watch /shop
    depends_on: {seed: {condition: service_completed_successfully}}
END
mkdir rules seed
printf 'paths: [/shop/*]\nformat: json\nschema: {type: object}\n' >rules/shop.rule.yaml
echo '{"replicas": 2}' >seed/web
chmod -R a+rX rules seed
docker tag "$image" "docker.io/library/grove:$VERSION"
docker system service --time 0 unix:///run/podman.sock & # ends with this namespace
eventually test -S /run/podman.sock
compose() { DOCKER_HOST=unix:///run/podman.sock "${COMPOSE:-/usr/bin/docker-compose}" -p shop "$@"; }
compose up -d || { for name in $(docker ps -aq --filter name=shop); do docker logs "$name"; done; exit 1; }
tests=$(compose ps -q tests)
docker exec "$tests" grove --server grove get /shop/web | grep -F '"replicas": 2'
! docker exec "$tests" grove --server grove set /shop/web 'no JSON' 2>/run/why || exit 1
grep -i 'json' /run/why
eventually docker exec "$tests" grove nats tail --url nats://grove:4222 --from all -n 1 grove.created.shop.web
# The image has no curl, so this machine's curl joins the network of that container.
address=$(docker inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "$(compose ps -q grove)")
fetch() { nsenter --net --target "$(docker inspect --format '{{.State.Pid}}' "$tests")" curl -fsSL --noproxy '*' --connect-to "grove::$address:" "$@"; }
fetch http://grove:4768/ | grep -i '<html'
eventually fetch http://grove:2379/v3/kv/put -d '{"key": "YQ==", "value": "Yg=="}'
fetch http://grove:2379/v3/cluster/member/list -d '{}' | grep -F http://grove:2379
compose down -v
echo 'ok: the Compose file of the manual starts a member with seed data and a rule, which another container reaches'
