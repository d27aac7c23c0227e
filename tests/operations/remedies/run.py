#!/usr/bin/env python3
"""Follows each remedy of src/wire/remedy/remedies.def on real nodes. The cases are in of_*.py.

    tests/operations/remedies/run.py NODE_SILENT "lost founder"
"""
import importlib
import re
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from lib.cluster import ROOT
from lib.namespaces import in_namespaces, must
from lib.remedies import CASES, LITERAL, PATTERNS
from lib.report import expect, in_own_directory, run_cases


def coverage(_):
    followed = {row for case in CASES for row in case.rows}
    expect(followed == set(PATTERNS), f"a test or a row is missing: {followed ^ set(PATTERNS)}")
    for path in Path(ROOT, "src/server/survey").glob("w*.c"):
        source = "" if path.stem.endswith("_test") else re.sub(r'"\s+"', "", path.read_text())
        outside = [text for text in re.findall(LITERAL, source)
                   if re.search("(run|see) quorate", text)]
        outside += re.findall(rf"WHY_REMEDY,\s*({LITERAL})", source)
        expect(not outside, f"{path.name} has remedies outside the table: {outside}")


if __name__ == "__main__":
    if not in_namespaces("net"):
        must("ip", "link", "set", "lo", "up")
    for module in sorted(Path(__file__).parent.glob("of_*.py")):
        importlib.import_module(module.stem)
    run_cases("remedies", [("each remedy has a test", coverage),
                           *((case.claim(), in_own_directory(case.run)) for case in CASES)])
