#!/bin/sh
# The mutants that suites catch on real nodes. These runs mostly wait, so they have their own lane.
exec "$(dirname "$0")/../../../../tools/mutants.py" --kinds suite
