#!/bin/sh
# Saves the cluster into the current folder. Only after a good backup, it deletes those older than KEEP_DAYS days.
# grove-backup.service runs it, and passes flags for "grove backup save".
set -eu
file=$(date +%Y-%m-%dT%H%M%S).grove
grove backup save "$file" "$@"
grove backup verify "$file" >/dev/null || [ $? = 7 ] # 7: whole, and encrypted for a key that is elsewhere
find . -maxdepth 1 -type f -name '????-??-??T??????.grove*' -mtime "+${KEEP_DAYS:-14}" -delete
