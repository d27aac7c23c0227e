#!/usr/bin/env python3
"""Fragments through failures, moves and backups. Words select cases."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import backups
import failures
import limits
import stores

from lib.report import in_own_directory, run_cases

if __name__ == "__main__":
    cases = failures.CASES + limits.CASES + backups.CASES + stores.CASES
    run_cases("s3-storage", [(claim, in_own_directory(case)) for claim, case in cases])
