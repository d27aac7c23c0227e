#!/usr/bin/python3
"""`quorate recover` after the loss of a majority. Words select cases."""

import os
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import aftermath
import damaged_copies
import leaderless_log
import lost_rows
import one_survivor
import several_survivors

from lib.report import run_cases


def in_own_directory(case):
    def run(directory):
        for name in "QUORATE_USER", "QUORATE_PASSWORD":
            os.environ.pop(name, None)
        case(tempfile.mkdtemp(dir=directory))

    return run


if __name__ == "__main__":
    CASES = one_survivor.CASES + several_survivors.CASES + aftermath.CASES + lost_rows.CASES
    CASES += damaged_copies.CASES + leaderless_log.CASES
    run_cases("recover", [(claim, in_own_directory(case)) for claim, case in CASES])
