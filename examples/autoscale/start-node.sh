#!/bin/sh
# start-node.sh N: runs the Nth node beside `make run`. A removed node cannot rejoin, so each start
# gets a new directory.
set -eu
mkdir -p data
dir=$(mktemp -d "data/added$1.XXXXXX")
exec "${QUORATE:-build/quorate}" start --join 127.0.0.1:7379 --dir "$dir" \
    --redis-port $((6378 + $1)) --peer-port $((7378 + $1)) --admin-port $((8378 + $1)) \
    >"$dir.log" 2>&1
