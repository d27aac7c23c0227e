#!/bin/bash
# Runs after an install, an upgrade or a rollback. It sets the chart's users and backup schedule.

# The nodes may still be starting or restarting, so every error but a wrong argument is retried.
insist() {
    until answer=$("$@" 2>&1); do
        [[ $? != 2 && $answer != *"answers 400"* ]] || fail "$answer"
        echo "$answer"
        sleep 2
    done
}

set_password() { ask user password "$RELEASE-$1" <"/etc/quorate/users/$1"; }

add_user() {
    insist ask user set "$RELEASE-$1" on "+admin.$1"
    insist set_password "$1"
}

if [ "$METRICS" = true ]; then add_user metrics; fi
if [ $# -gt 0 ]; then
    add_user backup
    insist ask settings --json
    if [[ $answer = *'"drop":"unset"'* ]]; then insist ask settings drop=keep; fi
    insist ask schedule set helm "$@"
fi
