#!/bin/sh
# The unit tests under ThreadSanitizer.
# Event loops take their locks in any order, by design: src/runtime/reactor/README.md.
TSAN_OPTIONS="detect_deadlocks=0 suppressions='$(realpath "$(dirname "$0")")/suppressions.txt'"
export TSAN_OPTIONS
exec "$(dirname "$0")/../../../unit/run.sh" thread
