#!/bin/sh
# Stops the service and the backup timer when the package is removed, and not when it is upgraded.
set -e
case ${1:-} in
0 | remove)
  [ -d /run/systemd/system ] || exit 0
  systemctl stop 'grove-watch@*'
  systemctl --quiet disable grove-watch@.service
  systemctl --quiet disable --now grove-backup.timer grove-follow grove
  ;;
esac
