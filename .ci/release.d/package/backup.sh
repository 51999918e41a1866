#!/bin/sh
# Saves the cluster into the current folder. Only after a good backup, it deletes those of the same cluster that are older than
# KEEP_DAYS whole days, but keeps at least three.
# grove-backup.service runs it, and passes flags for "grove backup save".
set -eu
days=${KEEP_DAYS:-14}
case $days in *[!0-9]*)
  grove backup save "$(date -u +%Y-%m-%dT%H%M%SZ).grove" "$@"
  echo "KEEP_DAYS is '$days' and not a number, so no old backup is deleted" >&2
  exit 2
  ;;
esac
days=${days#"${days%%[!0]*}"} # with a leading 0 it would be octal
[ ${#days} -le 5 ] || days=99999 # a duration has at most 292 years
exec grove backup save . --keep-for "$(((${days:-0} + 1) * 24))h" "$@"
