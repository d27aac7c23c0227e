#!/usr/bin/env python3
"""One identity on all ports: tokens, identity providers, and users across protocols."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
import administration
import authorities
import bearers
import intermediaries
import provider
from lib.report import run_cases

if __name__ == "__main__":
    MODULES = bearers, administration, authorities, intermediaries, provider
    run_cases("identity", [case for module in MODULES for case in module.CASES])
