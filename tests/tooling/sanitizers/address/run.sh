#!/bin/sh
# The unit tests under AddressSanitizer, LeakSanitizer and UBSan.
exec "$(dirname "$0")/../../../unit/run.sh" address,undefined
