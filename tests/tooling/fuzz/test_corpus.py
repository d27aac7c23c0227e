"""CI does not fuzz. It links each harness in the ordinary build, and replays the kept inputs."""
import os
from pathlib import Path

import pytest
from lib.cluster import ROOT, build_target, run_limited
from lib.report import SCRIPT_WATCHDOG

CORPUS = Path(__file__).parent / "corpus"


@pytest.mark.timeout(SCRIPT_WATCHDOG)
def test_each_harness_passes_its_corpus():
    build = Path(build_target("fuzzers")).parent
    names = {path.stem for path in Path(ROOT, "src").rglob("*_fuzz.c")}
    assert {folder.name for folder in CORPUS.iterdir()} <= names
    runs = [run_limited([build / name, os.devnull, *CORPUS.glob(f"{name}/*")], cwd=ROOT)
            for name in sorted(names)]
    assert [run.stderr[-600:] for run in runs if run.returncode] == []
