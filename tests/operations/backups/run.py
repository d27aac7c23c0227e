#!/usr/bin/env python3
"""Selected, partial, incremental and rehearsed backups. Words select cases."""

import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import damage
import erasures
import incremental
import keys_in_s3
import ledgers
import rehearsals
import scale
import schedules

from lib.report import in_own_directory, run_cases

if __name__ == "__main__":
    CASES = damage.CASES + incremental.CASES + rehearsals.CASES + scale.CASES
    CASES += schedules.CASES + erasures.CASES + ledgers.CASES + keys_in_s3.CASES
    run_cases("backups", [(claim, in_own_directory(case)) for claim, case in CASES])
