#!/bin/bash
# The unit tests that can start a thread, under ThreadSanitizer. The ordinary build shows which can.
# The simulator links RocksDB but runs on one thread, so its tests are left out.
# Event loops take their locks in any order, by design: src/runtime/reactor/README.md.
set -eu
cd "$(dirname "$0")/../../../.."
build=${BUILD:-build}
flock "$build" ninja --quiet -C "$build"
mapfile -t programs < <(cd "$build" && ninja -t targets all | grep -oP '^\w+_test(?=: .*LINKER)' | xargs nm -A -D -u |
    grep -E ' (pthread_create|thrd_create|uv_loop_init|uv_thread_|rocksdb_|_ZN7rocksdb)' | cut -d: -f1 |
    grep -v '^sim_' | sort -u)
export TSAN_OPTIONS="detect_deadlocks=0 suppressions='$PWD/tests/tooling/sanitizers/thread/suppressions.txt'"
exec tests/unit/run.sh thread "${programs[@]}"
