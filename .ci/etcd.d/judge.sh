# shellcheck shell=bash
# The functions that all judges use. .ci/etcd runs the judges in the top folder, with MEMBERS and GROVE, which is empty for etcd itself.
#
# A judge is a list of commands, which `check` divides into checks. The first command that fails ends the judge, also if it fails
# inside of $(...). As with any `set -e`, that does not hold for a command before && or after !, nor in a function that `eventually`
# or `fails` calls.
set -Eeuo pipefail

work=$(mktemp -d)
patience=120 # the seconds after which a wait counts as hanging
pause=0.2    # the seconds between two attempts of a wait
current='' passed=0
last='' # the process that spawn has started last
exec 3>&1 >>"$work/output" 2>&1
trap 'echo "${BASH_SOURCE[0]}:$LINENO: $BASH_COMMAND" >>"$work/failures"' ERR
trap finish EXIT
trap 'exit 1' INT TERM

# check NAME: ends the check before it, and begins another.
check() {
  [ ! -e "$work/failures" ] || exit 1
  [ -z "$current" ] || { echo "ok      $current" >&3; passed=$((passed + 1)); }
  current=$1
  : >"$work/output"
}

# finish reports the result, and ends the processes of the judge.
finish() {
  local status=$? log pid
  trap - ERR
  set +e
  if [ "$status" = 0 ] && [ ! -e "$work/failures" ]; then
    check ''
    echo "$passed passed" >&3
  else
    status=1
    echo "FAILED  ${current:-the start}" >&3
    for log in "$work"/*.log "$work/output" "$work/failures"; do
      [ ! -e "$log" ] || { echo "--- ${log##*/}"; tail -n 15 "$log" | cut -c 1-400; }
    done >&3
  fi
  [ "$(type -t before_the_end)" != function ] || before_the_end
  for pid in $(jobs -p); do kill -KILL "$pid"; done
  wait
  if [ -n "${KEEP-}" ]; then echo "kept $work" >&3; else rm -rf "$work"; fi
  exit "$status"
}

# is GOT WANT
is() { [ "$1" = "$2" ] || { echo "got '$1', want '$2'"; return 1; }; }

# prints WANT COMMAND...: succeeds if the command does, and prints that.
prints() {
  local got
  got=$("${@:2}") && is "$got" "$1"
}

# fails PATTERN COMMAND...: succeeds if the command fails, and prints something that matches.
fails() {
  local got
  if got=$("${@:2}" 2>&1); then echo "succeeded, want '$1': $got"; return 1; fi
  [[ $got =~ $1 ]] || { echo "want '$1', got: $got"; return 1; }
}

# lacks PATTERN FILE...: succeeds if the files can be read, and no line matches.
lacks() {
  local status=0
  grep -E -- "$@" || status=$?
  [ "$status" = 1 ]
}

# eventually COMMAND...: repeats the command until it succeeds.
eventually() {
  local end=$((SECONDS + patience))
  until "$@" >"$work/attempt" 2>&1; do
    [ "$SECONDS" -lt "$end" ] || { cat "$work/attempt"; echo "waited in vain for: $*"; return 1; }
    sleep "$pause"
  done
}

# spawn FILE PROGRAM...: starts a program, whose output replaces that file of the judge's folder.
spawn() {
  : >"$work/$1"
  "${@:2}" >>"$work/$1" 2>&1 3>&- &
  # shellcheck disable=SC2034 # the judges read it
  last=$!
}

# end SIGNAL PID: ends a program that must still run, and waits for it.
end() { kill "-$1" "$2" && { wait "$2" || true; }; }

# together COUNT COMMAND...: runs the command with each of the numbers from 1 on as its last argument, all at the same time.
together() {
  local i pids=()
  for i in $(seq "$1"); do
    "${@:2}" "$i" &
    pids+=($!)
  done
  for i in "${pids[@]}"; do wait "$i"; done
}

http() { curl --silent --show-error --max-time "$patience" --noproxy '*' "$@"; }
b64() { printf %s "$1" | base64 -w 0; }
