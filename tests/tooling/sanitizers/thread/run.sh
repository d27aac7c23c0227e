#!/bin/sh
# The unit tests under ThreadSanitizer.
exec "$(dirname "$0")/../../../unit/run.sh" thread
