#!/usr/bin/env python3
"""The continuous archive, and `quorate restore --at`. Words select cases."""

import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import disaster
import mistakes
import privacy
import repository

from lib.namespaces import in_namespaces
from lib.report import in_own_directory, run_cases

if __name__ == "__main__":
    in_namespaces("mount")
    CASES = mistakes.CASES + repository.CASES + privacy.CASES + disaster.CASES
    run_cases("archive", [(claim, in_own_directory(case)) for claim, case in CASES])
