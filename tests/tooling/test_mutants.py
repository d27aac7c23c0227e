"""tools/mutants.py fails for each planted flaw. A script stands in for the mutant build."""
import subprocess
import sys
from pathlib import Path

import pytest
from lib.cluster import ROOT, run_limited
from lib.report import WATCHDOG

# The simulator, a unit test and a suite in one. Of the seeds, 3 to --last catch a mutant.
PROGRAM = """#!/bin/bash
echo "$*" >>runs
mutant=$QUORATE_MUTANT last=20 seed=3
while [ $# -gt 0 ]; do
    case $1 in --mutant) mutant=$2 ;; --seeds) seed=$2 ;; --last) last=$2 ;; esac
    case $1 in --blind) last=0 ;; --broken) mutant=always ;; --skip) exit 0 ;; esac
    shift
done
case $0 in *blind_test) last=0 ;; *broken_test) mutant=always ;; esac
echo "seed $seed trace-hash 0"
[ -n "$mutant" ] && [ "$seed" -ge 3 ] && [ "$seed" -le "$last" ] || exit 0
echo "violation: a stale read at seed $seed"
exit 1
"""
PROJECT = """cmake_minimum_required(VERSION 4.4)
project(planted NONE)
foreach(name quorate sound_test blind_test broken_test)
    configure_file(tests/suite/run.py ${name} COPYONLY)
    add_custom_target(${name})
endforeach()
"""
SOUND = "--cluster => stale read"


def run(root, rows, *words):
    files = {"tools/mutants.py": Path(ROOT, "tools/mutants.py").read_text(),
             "CMakeLists.txt": PROJECT,
             "tests/suite/run.py": PROGRAM,
             "src/verify/sim/mutants.def": 'MUTANT_ROW(first, SAFETY, "")\n',
             "src/verify/sim/mutants/more.def": 'MUTANT_ROW(second, LIVENESS, "")\n',
             "tests/tooling/mutants/known.txt": f"# A comment.\nfirst {SOUND}\n{rows}\n"}
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
        (root / name).chmod(0o755)
    done = run_limited([sys.executable, "tools/mutants.py", *words], WATCHDOG, cwd=root)
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize(("rows", "status", "text"), [
    (f"second {SOUND}", 0, "second: caught by seed 3"),
    ("second --blind => stale read", 1, "second: missed by 20 seeds"),
    ("second --broken => stale read", 1, "second: the control fails at seed 3"),
    ("second --cluster => lost write", 1, "second: another checker reports at seed 3"),
    ("second --cluster => at seed 5", 0, "second: caught by seed 5"),
    ("second --broken => at seed 5", 1, "second: the control fails at seed 3"),
    ("second --skip => stale read", 1, "second: the simulator did not run seed 1"),
    ("second --cluster", 1, "second names no checker"),
    ("second sound_test", 0, "second: caught by sound_test"),
    ("second blind_test", 1, "second: missed by blind_test"),
    ("second broken_test", 1, "second: the control fails"),
    ("second suite", 0, "second: caught by suite"),
    ("second suite --blind", 1, "second: missed by suite"),
    ("second suite --broken", 1, "second: the control fails: suite --broken\nseed 3 trace-hash"),
    ("", 1, "second has no row"),
    ("second suite\nsecond suite", 1, "second has two rows"),
    ("second suite\nthird suite", 1, "third is no mutant"),
])
def test_a_row(tmp_path, rows, status, text):
    returncode, output = run(tmp_path, rows)
    assert returncode == status, output
    assert text in output


@pytest.mark.parametrize(("options", "counts"), [
    ("--cluster", "2 passed, 0 failed"), ("--blind", "1 passed, 1 failed")])
def test_the_rows_are_counted(tmp_path, options, counts):
    assert counts in run(tmp_path, f"second {options} => stale read")[1]


def test_a_scenario_stops_at_the_first_catch_and_shares_its_control(tmp_path):
    assert run(tmp_path, f"second {SOUND}")[0] == 0
    runs = (tmp_path / "runs").read_text().splitlines()
    assert sum("--mutant second" in line for line in runs) == 3
    assert [line for line in runs if "--mutant" not in line] == ["sim --cluster --seeds 3 --jobs 1"]


def test_kinds_select_rows(tmp_path):
    assert run(tmp_path, "second suite --blind", "--kinds", "scenario,unit")[0] == 0
    assert "0 passed, 1 failed" in run(tmp_path, "second suite --blind", "--kinds", "suite")[1]


def test_a_resumed_run_repeats_only_the_missed_mutants(tmp_path, monkeypatch):
    monkeypatch.setenv("TEST_RECORD", str(tmp_path / "record"))
    assert run(tmp_path, "second blind_test")[0] == 1
    returncode, output = run(tmp_path, "second blind_test")
    assert returncode == 1
    assert "first: caught earlier" in output
    assert "second: missed by blind_test" in output


@pytest.mark.parametrize(("last", "status", "text"), [
    (12, 0, "caught by 10 of 20 seeds"), (11, 1, "only 9 of 20 seeds")])
def test_half_of_the_seeds_must_catch(tmp_path, last, status, text):
    returncode, output = run(tmp_path, f"second --last {last} => stale read", "--rate")
    assert returncode == status, output
    assert text in output


def test_each_real_mutant_has_a_row():
    subprocess.run([sys.executable, "-B", "-c", "import mutants; mutants.read_rows()"],
                   cwd=Path(ROOT, "tools"), check=True)
