#!/bin/bash
# The start of every script. The image has no curl, jq or kubectl.
# Kubernetes replaces a doubled dollar sign in a command, so no script may contain one.
set -eu
: "${TMPDIR:=/dev/shm}" # for long here-strings; /tmp is read-only

fail() {
    echo "$*" >&2
    exit 1
}

host_of() { echo "$RELEASE-$1.$PODS_DOMAIN"; }

# Runs quorate at the admin port of the host $server, as the user $login unless that is empty.
ask() {
    local flags=(--node "${server:-$SERVICE}:8379")
    [ -z "$TLS_CA" ] || flags+=(--tls-ca "$TLS_CA")
    if [ -n "${login-$ADMIN}" ]; then
        flags+=(--user "$ADMIN" --password-file /etc/quorate/admin/password)
    fi
    quorate "$@" "${flags[@]}"
}

is_login_refused() { [[ $1 =~ \"error\":\"(NOAUTH|WRONGPASS|NOPERM|DENIED|REFUSED)\" ]]; }

# Prints "ID HOST" for each member in the output of `quorate node list --json`.
members_in() {
    grep -oE '"id":[0-9]+,"state":"[^"]*","peer":"[^":]*' <<<"$1" |
        sed -E 's/"id":([0-9]+),.*"/\1 /'
}

# Sets $list from this pod's node. Until start.sh has created the administrator, local clients need
# no login.
list_nodes_here() {
    server=127.0.0.1
    for login in "$ADMIN" ""; do
        list=$(ask node list --json) && return
        is_login_refused "$list" || break
    done
    return 1
}

may_stop() { ask node ok-to-stop "$@" ${EXCEPT:+--except "$EXCEPT"}; }
