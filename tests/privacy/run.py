#!/usr/bin/env python3
"""Paillier counters, differentially private queries and secret-shared sums, on clusters with TLS
and users. python-paillier, OpenDP and numpy come from PyPI. Words select cases."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
import counters
import queries
import sums
from common import Site

from lib.report import run


def body(suite):
    with Site(os.path.join(suite.dir, "main"), 3) as site:
        site.begin()
        for claim, case in suite.selected([*counters.CASES, *queries.CASES, *sums.CASES]):
            with suite.case(claim):
                site.make_whole()
                case(site)


if __name__ == "__main__":
    run("privacy", body)
