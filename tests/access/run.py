#!/usr/bin/python3
"""Access control: who is served, and that no path skips the check of a user's rules."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
import anonymous
from lib.namespaces import in_namespaces
from lib.report import Skip, run_cases

if __name__ == "__main__":
    no_namespaces = in_namespaces("net")

    def skip(_: str) -> None:
        raise Skip(no_namespaces)

    if not no_namespaces:
        anonymous.network()
    run_cases("access",
              [(claim, skip if no_namespaces else case) for claim, case in anonymous.CASES])
