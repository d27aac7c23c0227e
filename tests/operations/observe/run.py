#!/usr/bin/env python3
"""The tools of docs/how-to/investigate.md and monitor.md, with TLS and users.
Words select cases."""
import os
import sys

sys.path.insert(1, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import advice
import bundle
import detection
import history
import load
import logs
import rebalancing
import scaling
import tracing
from lib.report import in_own_directory, run_cases

CASES = [
    *history.CASES,
    *detection.CASES,
    *scaling.CASES,
    *logs.CASES,
    *bundle.CASES,
    *rebalancing.CASES,
    *tracing.CASES,
    *load.CASES,
    *advice.CASES,
]

run_cases("observe", [(claim, in_own_directory(case)) for claim, case in CASES])
