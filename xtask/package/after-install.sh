#!/bin/sh
# A service that runs gets the new program. Nothing is enabled or started.
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || true
    systemctl try-restart swarm-doctor.service || true
fi
