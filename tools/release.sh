#!/bin/sh
# tools/release.sh DIR: builds DIR/quorate with profile-guided optimisation (GCC).
# An instrumented program serves a mix of requests on a local cluster, and its profile guides the second build.
# PORT_OFFSET moves the cluster's ports (default 21000).
set -eu
cd "$(dirname "$0")/.."
dir=$1
offset=${PORT_OFFSET:-21000}
data=$(mktemp -d)
demo=
trap 'if [ -n "$demo" ]; then kill "$demo"; wait; fi; rm -rf "$data"' EXIT

fail() {
    cat "$data/log" >&2
    echo "release: $1" >&2
    exit 1
}

build() {
    cmake -S . -B "$dir" -G Ninja -DQUORATE_PROFILE="$1" >/dev/null
    ninja -C "$dir" quorate
}

# The load generator is the same program. Its own profile goes to the temporary directory.
client() {
    GCOV_PREFIX="$data/client" "$dir/quorate" "$@" >/dev/null
}

administer() {
    client "$@" --node "127.0.0.1:$((8379 + offset))"
}

# The address of each node, from the default port of the first.
addresses_from() {
    seq -f 127.0.0.1:%.0f $(($1 + offset)) $(($1 + offset + nodes - 1))
}

# Connections are spread over all nodes, so both the leader's path and forwarding are trained.
load() {
    # shellcheck disable=SC2086 # one word for each address
    client bench load $addresses --rate max --warmup 0s --duration 1s --keys 50000 --pipeline 16 "$@"
}

train_strings() {
    load --fill --reads 0 "$@"
    load --reads 100 "$@"
    load --reads 50 --pipeline 1 "$@"
}

train_collections() {
    fields=$(printf ' field%s {value}' 0 1 2 3 4 5 6 7 8 9)
    load --command "HSET h{key}$fields" --size 16 --keys 5000 --fill
    load --command 'HGETALL h{key}' --keys 5000
    for words in 'HSET hash {key} {value}' 'HGET hash {key}' 'LPUSH list {value}' 'RPOP list' \
        'ZADD sorted {random} {key}' 'ZRANGE sorted 500 519' 'XADD stream * field {value}' 'INCR n{key}'; do
        load --command "$words" --size 16
    done
    load --command 'SADD set {key}' --keys 1000000000
}

# GCC optimises rarely executed code for size, so a short training would be worse than none.
# train_protocol NAME PORT FLAG...
train_protocol() (
    addresses=$(addresses_from "$2")
    protocol=$1
    shift 2
    load --protocol "$protocol" --duration 2s --reads 0 "$@"
    load --protocol "$protocol" --duration 2s --reads 100 "$@"
)

train_other_protocols() {
    administer topic create load partitions=6 "replicas=$nodes"
    administer ks create objects model=bucket "replicas=$nodes"
    train_protocol etcd 2379 --keys 5000 --fill --pipeline 5
    train_protocol kafka 9092 --topic load --batch 50 --connections 12 --pipeline 1
    for size in 4KB 1MB; do
        train_protocol s3 9379 --bucket objects --user any --pass any --size $size --keys 50 --fill \
            --connections 12 --pipeline 1
    done
}

# train NODES
train() {
    nodes=$1
    addresses=$(addresses_from 6379)
    : >"$data/log"
    "$dir/quorate" demo --nodes "$1" --dir "$data/$1" --port-offset "$offset" --request-timeout 30s >"$data/log" 2>&1 &
    demo=$!
    until grep -qx ready "$data/log"; do
        kill -0 "$demo" 2>/dev/null || { demo=; fail "the cluster did not start"; }
        sleep 0.2
    done
    train_strings
    train_collections
    train_other_protocols
    administer ks create many partitions=hash:8 "replicas=$nodes"
    train_strings --user many --pass -
    if [ "$1" -gt 1 ]; then
        administer ks create leaderless leader=none
        train_strings --user leaderless --pass - --keys 10000
    fi
    stop_nodes
    rm -rf "${data:?}/$1"
}

# A node writes its profile when it exits. The demo would kill a node that takes over 7 s to stop, so
# the nodes are stopped directly. The demo exits when the last one has.
stop_nodes() {
    ! grep -q '^node [0-9]* died' "$data/log" || fail "a node died during the training"
    # shellcheck disable=SC2046 # one word for each process
    kill $(awk '$2 ~ /^127\.0\.0\.1:/ { print $4 }' "$data/log")
    wait "$demo" || true
    demo=
    ! grep '^node [0-9]* died' "$data/log" | grep -qv 'exit code 0;' || fail "a node did not stop cleanly"
}

# A profile fits only the source that it was made from.
source=$(find src CMakeLists.txt tools/release.sh -type f -exec cksum {} + | sort | cksum)
if [ "$(cat "$dir/profiled" 2>/dev/null)" != "$source" ]; then
    build generate
    find "$dir" -name '*.gcda' -delete
    train 1
    train 3
    echo "$source" >"$dir/profiled"
fi
build use
