#!/bin/sh
# For a removal dpkg passes "remove" and rpm passes 0. Both run this before an upgrade too.
if [ -d /run/systemd/system ] && { [ "$1" = remove ] || [ "$1" = 0 ]; }; then
    systemctl disable --now swarm-doctor.service swarm-doctor-metrics.timer || true
fi
