#!/usr/bin/python3
"""One identity on all ports: tokens, identity providers, and users across protocols."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
import administration
import authorities
import bearers
import provider
from lib.report import run_cases

if __name__ == "__main__":
    run_cases(
        "identity", [*bearers.CASES, *administration.CASES, *authorities.CASES, *provider.CASES]
    )
