#!/usr/bin/env python3
"""The cuts of tests/engines/ring for minutes, and in network namespaces: packets are lost without a word, those of gossip too, and connections time out."""
import argparse
import os
import shutil
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.namespaces import Network, in_namespaces
from lib.report import Skip, run
from engines.ring.split import Cut, five_nodes_cut_in_two, install_programs, three_nodes_cut_in_two

PLACE = "QUORATE_TEST_PROGRAMS"


def main():
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("--seconds", type=float, default=120)
    words.add_argument("--short", action="store_true")
    args = words.parse_args()

    def body(suite):
        try:
            if PLACE not in os.environ:  # no registry is in reach from inside
                os.environ[PLACE] = suite.dir
                install_programs(suite.dir)
            if why_not := in_namespaces("net"):
                raise Skip(why_not)
            cut = Cut(os.environ[PLACE], Network([1, 2, 3, 4, 5]), 5 if args.short else args.seconds)
            for claim, case in (("three nodes", three_nodes_cut_in_two), ("five nodes, with others that stand in", five_nodes_cut_in_two)):
                with suite.case(f"{claim}: both sides take writes for {cut.seconds:g} s, and none is lost"):
                    cut.network.heal()
                    case(suite, cut)
        finally:
            shutil.rmtree(os.environ[PLACE], ignore_errors=True)

    run("sides", body)


if __name__ == "__main__":
    main()
