#!/usr/bin/env python3
"""`quorate recover` after the loss of a majority. Words select cases."""

import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import aftermath
import damaged_copies
import leaderless_log
import lost_rows
import one_survivor
import several_survivors

from lib.report import in_own_directory, run_cases


def logged_out(case):
    def run(directory):
        for name in "QUORATE_USER", "QUORATE_PASSWORD":
            os.environ.pop(name, None)
        case(directory)

    return in_own_directory(run)


if __name__ == "__main__":
    CASES = one_survivor.CASES + several_survivors.CASES + aftermath.CASES + lost_rows.CASES
    CASES += damaged_copies.CASES + leaderless_log.CASES
    run_cases("recover", [(claim, logged_out(case)) for claim, case in CASES])
