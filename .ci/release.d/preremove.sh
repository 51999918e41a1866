#!/bin/sh
# Stops the service when the package is removed, and not when it is upgraded. The data in /var/lib/grove stays.
set -e
case ${1:-} in
0 | remove) [ ! -d /run/systemd/system ] || systemctl --quiet disable --now grove ;;
esac
