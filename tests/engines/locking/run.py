#!/usr/bin/env python3
"""Locking transactions, and sessions and fences across partitions."""

import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import locks
import retries

from lib.report import run_cases

if __name__ == "__main__":
    run_cases("locking", [*locks.CASES, *retries.CASES])
