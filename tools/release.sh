#!/bin/sh
# tools/release.sh DIR: builds DIR/quorate with profile-guided optimisation (GCC).
# An instrumented program serves a mix of requests on a local cluster, and its profile guides the second build.
# PORT_OFFSET moves the cluster's ports (default 21000).
set -eu
cd "$(dirname "$0")/.."
dir=$1
offset=${PORT_OFFSET:-21000}
port=$((6379 + offset))
data=$(mktemp -d)
demo=
trap 'if [ -n "$demo" ]; then kill "$demo"; wait; fi; rm -rf "$data"' EXIT

build() {
    cmake -S . -B "$dir" -G Ninja -DQUORATE_PROFILE="$1" >/dev/null
    ninja -C "$dir" quorate
}

load() {
    "$dir/quorate" bench load "127.0.0.1:$port" --rate max --warmup 0s --duration 1s --keys 50000 --pipeline 16 "$@" >/dev/null
}

train_strings() {
    load --fill --reads 0 "$@"
    load --reads 100 "$@"
    load --reads 50 --pipeline 1 "$@"
}

# train NODES: each node writes its profile when it stops.
train() {
    "$dir/quorate" demo --nodes "$1" --dir "$data/$1" --port-offset "$offset" --request-timeout 30s >"$data/log" 2>&1 &
    demo=$!
    until grep -qw ready "$data/log"; do
        kill -0 "$demo" 2>/dev/null || { cat "$data/log"; demo=; exit 1; }
        sleep 0.2
    done
    train_strings
    for words in 'HSET h{key} a {value} b {value} c {value}' 'HGETALL h{key}' 'HSET hash {key} {value}' 'HGET hash {key}' \
        'LPUSH list {value}' 'RPOP list' 'SADD set {key}' 'ZADD sorted {random} {key}' 'ZRANGE sorted 500 519' \
        'XADD stream * field {value}' 'INCR n{key}'; do
        load --command "$words" --size 16
    done
    "$dir/quorate" ks create many partitions=hash:8 "replicas=$1" --node "127.0.0.1:$((port + 2000))" >/dev/null
    train_strings --user many --pass -
    if [ "$1" -gt 1 ]; then
        "$dir/quorate" ks create leaderless leader=none --node "127.0.0.1:$((port + 2000))" >/dev/null
        train_strings --user leaderless --pass - --keys 10000
    fi
    kill "$demo"
    wait "$demo" || true
    demo=
    : >"$data/log"
}

# A profile fits only the source that it was made from.
source=$(find src CMakeLists.txt tools/release.sh -type f -exec cksum {} + | sort | cksum)
if [ "$(cat "$dir/profiled" 2>/dev/null)" != "$source" ]; then
    build generate
    find "$dir" -name '*.gcda' -delete
    : >"$data/log"
    train 1
    train 3
    echo "$source" >"$dir/profiled"
fi
build use
