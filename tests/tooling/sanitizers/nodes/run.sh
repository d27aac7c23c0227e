#!/bin/bash
# Real nodes under ThreadSanitizer, while sockets and replicas move between their event loops.
set -eu
cd "$(dirname "$0")/../../../.."
build="build-thread"
[ -f $build/build.ninja ] || cmake -S . -B $build -G Ninja -DCMAKE_C_COMPILER=clang-22 \
    -DCMAKE_CXX_COMPILER=clang++-22 -DQUORATE_SANITIZE=thread >/dev/null
flock $build ninja --quiet -C $build quorate

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
suppressions=$PWD/tests/tooling/sanitizers/thread/suppressions.txt
export QUORATE_BIN=$PWD/$build/quorate
TSAN_OPTIONS="detect_deadlocks=0 log_path='$scratch/report' suppressions='$suppressions'"
TSAN_OPTIONS+=" external_symbolizer_path=$(command -v addr2line)"
export TSAN_OPTIONS
passed=0 failed=0

# Prints the reports, and fails if there is one. The sanitizer sees neither openat nor libuv's close,
# so it takes each reuse of a descriptor's number for a race. Those reports do not count.
has_no_reports() {
    find "$scratch" -maxdepth 1 -name 'report.*' -exec cat {} + | awk -v RS='==================' '
        /WARNING: ThreadSanitizer/ && !/Location is file descriptor/ { print; found = 1 }
        END { exit found }'
}

check() {
    if "$@" && has_no_reports; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        echo "FAILED: $*"
    fi
    rm -f "$scratch"/report.*
}

check tests/redis/clients/reactors.py "$scratch/redis"
check pytest -q --tier all tests/operations/test_reactors.py
echo "$passed passed, $failed failed, 0 skipped"
[ "$failed" -eq 0 ]
