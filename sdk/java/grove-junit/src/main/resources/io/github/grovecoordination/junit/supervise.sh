# shellcheck shell=sh
# Runs the command in its arguments in the current directory until standard input closes. Then it stops the command, and
# deletes the directory. The kernel closes that pipe even if the JVM is killed.
directory=$PWD
if command -v "$1" >/dev/null; then
  "$@" </dev/null 2>server.log &
  server=$!
else
  echo "$1 is not on the PATH: install it, or add its directory to the PATH" >server.log
fi
trap '' HUP INT TERM # a signal for the JVM's process group must not prevent the cleanup
exec >/dev/null      # the JVM then sees the end of the output when the server exits
read -r _
if [ -n "${server-}" ]; then
  kill "$server"
  wait
fi
command -p rm -rf "$directory"
