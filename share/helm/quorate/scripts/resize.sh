#!/bin/bash
# Runs before an upgrade or a rollback to $NODES pods. It drains and removes the nodes of all
# further pods. If the job fails, Helm changes nothing.

# Without the list of members, only a change that takes no pod away may go on. That change may be
# the cure of the outage.
if ! list=$(ask node list --json); then
    is_shrinking=$((PODS_BEFORE > NODES))
    for ((n = NODES; n < 64 && !is_shrinking; n++)); do
        if getent hosts "$(host_of $n)"; then is_shrinking=1; fi
    done
    [ "$is_shrinking" = 0 ] || fail "no pod is removed, because the members are unknown: $list"
    exit 0
fi
members=$(members_in "$list")

for ((n = 0; n < FOUNDERS; n++)); do
    grep -qxF "$((n + 1)) $(host_of $n)" <<<"$members" || getent hosts "$(host_of $n)" ||
        fail "$RELEASE-$n would start as a founder, but is no member: set founders=$n"
done
for n in $UNUSED_CLAIMS; do
    grep -qF " $(host_of "$n")" <<<"$members" ||
        fail "a removed node cannot return with its volume: delete the claim data-$RELEASE-$n"
done

leaving=()
while read -r id host; do
    pod=${host%".$PODS_DOMAIN"}
    if [[ $pod =~ ^"$RELEASE"-([0-9]+)$ ]] && [ "${BASH_REMATCH[1]}" -ge "$NODES" ]; then
        leaving+=("$id")
    fi
done <<<"$members"

# Repeats a change until the cluster makes it, or calls it unsafe.
change() {
    local answer
    until answer=$(ask "$@" --json); do
        echo "$*: $answer"
        [[ $answer != *'"error":"UNSAFE"'* ]] || return 1
        sleep 1
    done
}

drained=()
for id in "${leaving[@]}"; do
    if ! change node drain "$id"; then
        for undone in "${drained[@]}"; do change node undrain "$undone"; done
        fail "the cluster cannot do with $NODES nodes"
    fi
    drained+=("$id")
done

# The cluster refuses a removal until the node holds nothing. A removal can also succeed and lose
# its reply, so the list decides.
for id in "${leaving[@]}"; do
    until ask node remove "$id"; do
        if list=$(ask node list --json) && ! members_in "$list" | grep -q "^$id "; then break; fi
        sleep 2
    done
done
