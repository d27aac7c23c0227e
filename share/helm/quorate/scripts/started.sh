#!/bin/bash
# The startup probe. It passes when any other node may stop. The pod is not ready before that, so a
# rolling update and the disruption budget wait until this node has caught up.
list=""
if ! list_nodes_here; then
    is_login_refused "$list" || fail "$list"
    exit 0
fi

# While another node is down, no waiting helps, and the Service needs this pod. stop.sh then holds
# the next pod back.
if [[ $list =~ \"silent-ms\":[0-9]{5} ]]; then exit 0; fi
[ $((EPOCHSECONDS - $(</run/quorate/started))) -lt "$TIMEOUT" ] || exit 0

mapfile -t members < <(members_in "$list")
[ ${#members[@]} -ge 3 ] || exit 0
for member in "${members[@]}"; do
    [ "${member#* }" = "$HOSTNAME.$PODS_DOMAIN" ] || may_stop "${member% *}"
done
