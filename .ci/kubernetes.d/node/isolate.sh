# shellcheck shell=bash
# shellcheck disable=SC2154 # control and init set state
# Separates the node from the machine. This guards against accidents, not against a privileged pod.
#
# The node has its own network, mount, PID, UTS, IPC and cgroup namespaces, and no route out. Its cgroups are below the caller's, so the
# caller's limits hold. /run, /var/lib and /var/log are private. /sys and /proc/sys are read-only, except for its cgroups and network.

address=10.244.0.1
cgroup=grove-node-$(cksum <<<"$state" | cut -d ' ' -f 1)
# The kernel settings that the kubelet requires. It finds these values in regular files instead.
kubelet_settings=(vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000)

fail() { echo "FAILED: $*" >&2; exit 1; }
kernel_settings() { env -C /proc/sys cat "${kubelet_settings[@]%=*}"; }

# hierarchies prints the directory, the mount options and the caller's cgroup of each cgroup hierarchy.
hierarchies() {
  local directory options path
  while IFS=: read -r _ options path; do
    directory=${options#name=}
    [ ! -e "/sys/fs/cgroup/${directory:=unified}/cgroup.procs" ] || echo "$directory ${options:--} ${path%/}"
  done </proc/self/cgroup
}

# enclose COMMAND...: replaces the calling shell, and runs the command in new cgroups and namespaces.
enclose() {
  local directory path own file
  echo $BASHPID >"$state/pid"
  while read -r directory _ path; do
    own=/sys/fs/cgroup/$directory$path/$cgroup
    mkdir "$own"
    [ "$directory" != cpuset ] || for file in cpuset.{cpus,mems}; do cat "$own/../$file" >"$own/$file"; done
    # With the default weight, the whole node would get as much CPU as one thread of a compiler that runs beside it.
    [ ! -e "$own/cpu.shares" ] || echo 10240 >"$own/cpu.shares"
    echo $BASHPID >"$own/cgroup.procs"
  done <"$state/hierarchies"
  exec setsid unshare --net --mount --pid --uts --ipc --cgroup --fork --kill-child --mount-proc --propagation private "$@"
}

# remove_cgroups waits up to a minute for the processes of each cgroup to exit.
remove_cgroups() {
  local directory path own
  while read -r directory _ path; do
    own=/sys/fs/cgroup/$directory$path/$cgroup
    for _ in {1..120}; do
      [ -d "$own" ] || break
      find "$own" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.5
    done
    [ ! -d "$own" ] || fail "$own is still in use"
  done <"$state/hierarchies"
}

# The remaining functions run inside the namespaces.

# mask FILE LINE...: mounts a regular file with these lines over FILE.
mask() {
  local file
  file=$(mktemp -p /run)
  chmod 644 "$file"
  printf '%s\n' "${@:2}" >"$file"
  mount --bind "$file" "$1"
}

mount_cgroups() {
  local directory options target
  mount -t tmpfs -o mode=755 none /sys/fs/cgroup
  while read -r directory options _; do
    target=/sys/fs/cgroup/$directory
    mkdir "$target"
    case $options in
    -) mount -t cgroup2 none "$target" ;;
    name=*) mount -t cgroup -o "none,$options" none "$target" ;;
    *) mount -t cgroup -o "$options" none "$target" ;;
    esac
    [ -z "$(find "$target" -mindepth 1 -type d)" ] || fail "the node sees other cgroups in $target"
  done <"$state/hierarchies"
}

isolate_mounts() {
  local setting
  mount -t tmpfs -o mode=755 none /run
  mount --bind "$state/lib" /var/lib
  mount --bind "$state/log" /var/log
  umount --lazy /sys
  mount -t sysfs none /sys
  mount -o remount,bind,ro /sys
  mount_cgroups
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  for setting in "${kubelet_settings[@]}"; do mask "/proc/sys/${setting%=*}" "${setting#*=}"; done
  mask /etc/hosts '127.0.0.1 localhost' "$address node"
  mask /etc/resolv.conf "nameserver $address" 'search cluster.local' 'options ndots:5'
  mount --bind /dev/null /dev/kmsg
  mount --make-rshared / # only with the pods: unshare has made the machine's mounts private
}

create_network() {
  hostname node
  ip link set lo up
  ip link add pods address 02:00:00:00:00:01 type bridge
  ip addr add $address/16 dev pods
  ip link set pods up
  ip route add 10.96.0.0/24 dev pods
  [ -d /proc/sys/net/bridge ] || fail 'the node needs the kernel module br_netfilter'
  echo 1 >/proc/sys/net/ipv4/ip_forward
  echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables
}
