#!/usr/bin/env python3
"""Links between two clusters of three nodes, with TLS and users. Words select cases."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import caches
import crossings
import fences
import losses
import merges
import mirrors
import rollbacks
import switches
from common import NODES, Side

from lib.cluster import free_offset
from lib.report import run


def body(suite):
    offset = free_offset(2 * NODES, 2 * NODES)
    with Side(os.path.join(suite.dir, "a"), offset) as a, \
            Side(os.path.join(suite.dir, "b"), offset + NODES) as b:
        a.may_dial(b)
        b.may_dial(a)
        for side in (a, b):
            side.start()
            os.environ.pop("QUORATE_USER", None)
            os.environ.pop("QUORATE_PASSWORD", None)
            side.add_users()
        for claim, case in (mirrors.CASES + switches.CASES + caches.CASES + crossings.CASES +
                            losses.CASES + rollbacks.CASES + fences.CASES + merges.CASES):
            if suite.wants(claim):
                with suite.case(claim):
                    a.make_whole()
                    b.make_whole()
                    case(a, b)


if __name__ == "__main__":
    run("links", body)
