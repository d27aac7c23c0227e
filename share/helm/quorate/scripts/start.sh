#!/bin/bash
# Starts this pod's node, with the script's arguments as flags.
ordinal=${HOSTNAME##*-}

# A node without users trusts only its own host, and redirects changes to the metadata leader. So
# every pod tries until one has succeeded. The last step ends that trust, and with it all attempts.
# shellcheck disable=SC2034 # ask reads server and login
create_admin() {
    local server=127.0.0.1 login="" answer
    until is_login_refused "$(ask node list --json)"; do
        answer=$(ask user set "$ADMIN" on role=admin --json) &&
            ask user password "$ADMIN" scram </etc/quorate/admin/password &&
            { [ "$INSECURE" = true ] || ask user set default off; } && return
        [[ $answer != *NOPERM* ]] || return 0
        sleep 1
    done
}

if [ "$ordinal" -lt "$FOUNDERS" ]; then
    set -- --node=$((ordinal + 1)) --peers="$PEERS" "$@"
else
    set -- --join="$SEEDS" "$@"
fi
if [ -e /run/quorate/rack ]; then set -- --rack="$(</run/quorate/rack)" "$@"; fi
if [ -n "${KAFKA_HOST:-}" ]; then
    port=9094
    [ -z "${KAFKA_NODE_PORT:-}" ] || port=$((KAFKA_NODE_PORT + ordinal))
    if [[ $KAFKA_HOST = *:* ]]; then KAFKA_HOST="[$KAFKA_HOST]"; fi
    set -- --kafka-listener-announce="external=$KAFKA_HOST:$port" "$@"
fi
if [ -n "$ADMIN" ]; then create_admin & fi

# The node locks its code in memory only if the container runtime's limit allows that.
ulimit -Sl hard
echo "$EPOCHSECONDS" >/run/quorate/started
exec quorate start --announce="$HOSTNAME.$PODS_DOMAIN" "$@"
