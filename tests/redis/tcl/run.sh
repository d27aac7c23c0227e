#!/bin/sh
# Redis's own Tcl suite: at least 95% of what redis-server passes must pass here.
exec "$(dirname "$0")/../suite.py" --at-least 95 --why
