#!/bin/sh
# The unit tests under ThreadSanitizer.
# Event loops take their locks in any order, by design: src/runtime/reactor/README.md.
here=$(realpath "$(dirname "$0")")
export TSAN_OPTIONS="detect_deadlocks=0 suppressions='$here/suppressions.txt'"
exec "$here/../../../unit/run.sh" thread
