#!/bin/bash
# The preStop hook. It waits until the cluster can do without this node, and keeps the node serving
# meanwhile. A node that does not answer may stop; so may a node whose name an uninstall has deleted.
exec >/run/quorate/stop.log 2>&1 # the kubelet discards the output of a hook
list=""
failures=0
while [ "$SECONDS" -lt "$TIMEOUT" ] && [ "$failures" -lt 3 ]; do
    if ! getent hosts "$HOSTNAME.$PODS_DOMAIN" >/dev/null || ! list_nodes_here; then
        failures=$((failures + 1))
        sleep 1
        continue
    fi
    failures=0
    members=$(members_in "$list")
    id=$(grep -oE '"self":[0-9]+' <<<"$list" | cut -d : -f 2)
    [ "$(wc -l <<<"$members")" -ge 3 ] || break
    grep -q "^$id " <<<"$members" || break
    if may_stop "$id" --timeout 5s; then break; fi
    sleep 1
done
