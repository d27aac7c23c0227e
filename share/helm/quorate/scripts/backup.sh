#!/bin/bash
# The backup agent. It waits for setup.sh without exiting, because `helm --wait` starts that job only
# when this pod is ready.
flags=(--node "$SERVICE:8379" --user "$RELEASE-backup" --password-file /etc/quorate/users/backup)
[ -z "$TLS_CA" ] || flags+=(--tls-ca "$TLS_CA")

trap exit TERM
until quorate schedule list "${flags[@]}" | grep -w helm; do sleep 5; done
exec quorate backup agent helm "${flags[@]}" "$@"
