#!/usr/bin/python3
"""The memory budget, and slow clients on each port. Words select cases."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
import slow_clients
from lib.report import run_cases

if __name__ == "__main__":
    run_cases("memory", slow_clients.CASES)
