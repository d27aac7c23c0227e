#!/bin/bash
# tests/unit/run.sh [SANITIZERS [PROGRAM...]]: the *_test.c programs of src/, all cases counted. They are
# those of the ordinary build, or of a build with clang and these sanitizers, like address,undefined.
set -u
cd "$(dirname "$0")/../.." || exit
build=${BUILD:-build}
if [ $# -gt 0 ]; then
    build=build-${1%%,*}
    [ -f "$build/build.ninja" ] || cmake -S . -B "$build" -G Ninja -DCMAKE_C_COMPILER=clang-22 \
        -DCMAKE_CXX_COMPILER=clang++-22 -DQUORATE_SANITIZE="$1" >/dev/null || exit
    shift
fi
pattern=$(IFS="|" && echo "^(${*:-.*})(_encrypted)?$")

# Suites that run beside this one build programs of their own there.
if ! built=$(flock "$build" ninja -C "$build" -j "$(nproc)" "$@" 2>&1); then
    tail -n 60 <<<"$built"
    exit 1
fi

log=$build/Testing/Temporary/LastTest.log
rm -f "$log"
ctest --test-dir "$build" -j "$((2 * $(nproc)))" -R "$pattern" --no-tests=error -Q >/dev/null

# A sanitizer reports after cmocka has counted, so a failed program is at least one failure.
awk -v status=$? '
    /^[0-9]+\/[0-9]+ Test: /                     { name = $3; failures = 0; reasons = 0 }
    /^\[  PASSED  \] [0-9]+ test/                { passed += $4 }
    /^\[  FAILED  \] [0-9]+ test\(s\)/           { failures += $4 }
    /^\[  SKIPPED \] [0-9]+ test/                { skipped += $4 }
    /^\[  SKIPPED \] [a-z_0-9]*__/ && !seen[$0]++ { print }
    /^\[  (ERROR|FAILED)|^\[   LINE|Sanitizer|runtime error|assertion/ && reasons < 12 {
        reason[reasons++] = $0
    }
    /^Test (Failed|Timeout)/ {
        print "FAILED: " name
        for (i = 0; i < reasons; i++) print "    " reason[i]
        failed += failures ? failures : 1
    }
    END {
        if (status && !failed) { print "FAILED: ctest ended with status " status; failed = 1 }
        printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped
        exit failed > 0
    }' "$log"
