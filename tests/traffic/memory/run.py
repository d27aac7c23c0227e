#!/usr/bin/env python3
"""The memory budget, and slow clients on each port. Words select cases."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
import budget
import fan_out
import slow_clients
from lib.report import run


def body(suite):
    cases = [*slow_clients.CASES, *budget.CASES, *fan_out.CASES]
    for number, (claim, case) in enumerate(suite.selected(cases)):
        with suite.case(claim):
            case(f"{suite.dir}/{number}")


if __name__ == "__main__":
    run("memory", body)
