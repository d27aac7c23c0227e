#!/usr/bin/env python3
"""Instructions of each step of a SET (16 at once, 256 B values, at the leader and one follower), and of a whole GET, lone GET, HGETALL,
ZADD, LPUSH and etcd Put on one node, counted by callgrind and held within 3% of those in counts.json.
Time says little on a shared machine; these numbers are the same every time with one compiler, C library and kind of processor, and
are not compared with those of another.

tests/tooling/instructions/run.py --record    writes counts.json anew: a change that costs, or gains, that much says so in its commit"""
import json
import os
import re
import subprocess
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.dirname(os.path.dirname(HERE)))
from lib.cluster import DIE_WITH_PARENT, binary_path, build_target
from lib.report import WATCHDOG, Skip, expect, run_cases

COUNTS = os.path.join(HERE, "counts.json")
BUILD = os.path.dirname(binary_path())
PROGRAMS = {"frontend_door_steps_test": ("parse", "reply"), "server_part_steps_test": ("propose", "log_unit", "follow", "apply"),
            "sim_command_steps_test": ("get", "lone_get", "hgetall", "zadd", "lpush"), "sim_put_steps_test": ("etcd_put",)}
SETS = 16 * 100  # each program makes so many
NEAR = 0.03


def first_line(*words: str) -> str:
    return subprocess.run(words, capture_output=True, text=True, check=True).stdout.splitlines()[0]


def version(program: str) -> str:
    """The upstream version. A rebuilt package changes the counts by far less than NEAR."""
    return re.split(r"[ -]", first_line(program, "--version"))[-1]


def compiler() -> str:
    with open(os.path.join(BUILD, "CMakeCache.txt"), encoding="utf-8") as f:
        return re.search(r"^CMAKE_C_COMPILER:\w+=(.*)$", f.read(), re.M)[1]


def world() -> dict[str, str]:
    """What decides the numbers besides our own source. Valgrind emulates one fixed processor for all hosts that have these flags."""
    with open("/proc/cpuinfo", encoding="utf-8") as f:
        flags = next((line.split() for line in f if line.startswith("flags")), [])
    return {"compiler": version(compiler()), "libc": version("ldd"), "valgrind": version("valgrind"),
            "processor": " ".join(sorted({"avx2", "pclmulqdq"} & set(flags)))}


def inclusive(profile: str, function: str) -> int:
    """Instructions of a function and all it calls, of a callgrind file whose strings and positions are not compressed: the last
    number of each line of cost, and behind a `calls=` line that of the call."""
    total, inside = 0, False
    with open(profile, encoding="utf-8") as f:
        for line in f:
            if line.startswith("fn="):
                inside = line.rstrip() == f"fn={function}"
            elif inside and line[0].isdigit():
                total += int(line.split()[-1])
    return total


def count(program: str, directory: str) -> dict[str, float]:
    profile = os.path.join(directory, program)
    done = subprocess.run([*DIE_WITH_PARENT, "valgrind", "--tool=callgrind", f"--callgrind-out-file={profile}", "--compress-strings=no",
                           "--compress-pos=no", build_target(program)], capture_output=True, text=True, timeout=5 * WATCHDOG, check=False,
                          env={"PATH": os.environ["PATH"]})
    expect(done.returncode == 0, f"{program}: {done.stdout[-600:]}{done.stderr[-600:]}")
    found = {step: inclusive(profile, f"step_{step}") / SETS for step in PROGRAMS[program]}
    expect(all(found.values()), f"{program} has no such steps: {found}")
    return found


def compare(program: str, directory: str) -> None:
    with open(COUNTS, encoding="ascii") as f:
        recorded = json.load(f)
    other = [f"{name} is {value!r}, recorded with {recorded['world'][name]!r}" for name, value in world().items()
             if value != recorded["world"][name]]
    if other:
        raise Skip("; ".join(other))
    found = count(program, directory)
    print("    " + ", ".join(f"{step} {now:.0f} ({now / recorded['instructions'][step] - 1:+.1%})" for step, now in found.items()))
    far = [f"{step}: {now:.0f} instructions, recorded {recorded['instructions'][step]}" for step, now in found.items()
           if abs(now / recorded["instructions"][step] - 1) > NEAR]
    expect(not far, f"{'; '.join(far)}. If that is meant: tests/tooling/instructions/run.py --record, and the commit says why")


def record() -> None:
    with tempfile.TemporaryDirectory() as directory:
        found = {step: round(now) for program in PROGRAMS for step, now in count(program, directory).items()}
    with open(COUNTS, "w", encoding="ascii") as f:
        json.dump({"world": world(), "instructions": found}, f, indent=1)
        f.write("\n")
    print(found)


if __name__ == "__main__":
    if sys.argv[1:] == ["--record"]:
        record()
    else:
        run_cases("instructions", [(f"a request takes the instructions it took: {', '.join(steps)}",
                                    lambda directory, p=program: compare(p, directory)) for program, steps in PROGRAMS.items()])
