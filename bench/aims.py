#!/usr/bin/env python3
"""Latencies that the product aims for: failover, refusals, restarts, convergence.

Tests measure them with `aim()` and never fail on them. This program runs those tests one at a time,
for a quiet machine, and prints the worst figure for each aim. It exits 1 only if a test fails.

usage: bench/aims.py [SUITE...]     as tests/README.md names them; by default those with aims
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

TESTS = Path(__file__).resolve().parent.parent / "tests"


def suites_with_aims() -> list[str]:
    scripts = [path for path in sorted(TESTS.glob("*/**/*.py")) if path.parent.name != "lib"]
    measuring = [path for path in scripts if re.search(r"\baim(\(|_seconds=)", path.read_text())]
    places = [p.with_suffix("") if p.parent.name == "chaos" else p.parent for p in measuring]
    return list(dict.fromkeys(str(place.relative_to(TESTS)) for place in places))


def measure(suite: str) -> bool:
    """Print the suite's figures; False if the suite failed."""
    with tempfile.NamedTemporaryFile("r") as figures:
        done = subprocess.run([sys.executable, "-m", "pytest", "--suites", suite],
                              cwd=TESTS.parent, capture_output=True, text=True,
                              env=os.environ | {"QUORATE_AIMS": figures.name}, check=False)
        rows = sorted(map(json.loads, figures), key=lambda row: float(row["measured"]))
    for what, row in sorted({row["what"]: row for row in rows}.items()):
        verdict = "met" if row["measured"] <= row["limit"] else "MISSED"
        print(f"{suite:18} {row['measured']:9.3g} {row['limit']:9.3g} {row['unit']:6} {verdict:7}"
              f" {what}", flush=True)
    if done.returncode:
        print(done.stdout + done.stderr)
    return done.returncode == 0


def main() -> int:
    if "--help" in sys.argv:
        print(__doc__)
        return 0
    print(f"{'suite':18} {'worst':>9} {'aim':>9}")
    outcomes = [measure(suite) for suite in sys.argv[1:] or suites_with_aims()]
    return 0 if all(outcomes) else 1


if __name__ == "__main__":
    sys.exit(main())
