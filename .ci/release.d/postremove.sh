#!/bin/sh
# Makes systemd forget the units of a removed package. It deletes no data, not even for a purge: /var/lib/grove may have the last
# copy of a cluster. The audit log, the backups and the user that owns the data stay too.
set -e
case ${1:-} in
0 | remove | purge) ;;
*) exit 0 ;;
esac
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  systemctl reset-failed grove.service grove-backup.service grove-follow.service 2>/dev/null || true
fi
for folder in /var/lib/grove /var/log/grove /var/backups/grove; do
  [ -z "$(ls -A "$folder" 2>/dev/null)" ] || echo "grove: $folder stays; delete it yourself if you no longer need it"
done
