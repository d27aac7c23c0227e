"""Finds long iterations of a node's event loop by counted instructions.

valgrind's exp-bbv lists the basic blocks of each INTERVAL instructions of the main thread. An
interval in which node_turn does not begin lies inside one iteration. Two such intervals in a row
count, so each iteration of three intervals is found, and none that is shorter than two. A slower
machine only ends slices sooner."""
import collections
import re
from pathlib import Path

INTERVAL = 2_500_000
LOOP = "node_turn"
MARK, MARK_FUNCTION = "LASTSAVE", "door_lastsave"  # the test sends this command between two cases
# A copy or checksum of one large value cannot be divided.
EXEMPT = re.compile(r"^_*mem(cpy|move|set)|crc32")


def prefix(directory):
    return ["valgrind", f"--log-file={directory}/valgrind", "--tool=exp-bbv", "--fair-sched=yes",
            f"--interval-size={INTERVAL}",
            f"--bb-out-file={directory}/blocks", f"--pc-out-file={directory}/functions"]


def long_iterations(directory, marks_sent):
    """For each number of marks passed: the instructions by function, of its longest iteration."""
    names, entries = {}, {}
    for line in Path(directory, "functions").read_text(errors="replace").splitlines():
        _, block, address, name = line.split(":", 3)
        names[block] = name or "a library"
        entries[name] = min(entries.get(name, (2**64, "")), (int(address, 16), block))
    loop, mark = entries[LOOP][1], entries[MARK_FUNCTION][1]
    with open(Path(directory, "blocks"), encoding="ascii") as lines:
        intervals = [line for line in lines if line.startswith("T")]
    marks = [int(found[1]) if (found := re.search(f":{mark}:(\\d+)", line)) else 0
             for line in intervals]
    per_mark = sum(marks) / marks_sent
    longest, current, passed = {}, collections.Counter(), 0
    for line, count in zip(intervals, marks, strict=True):
        passed += count
        if f":{loop}:" in line:
            current = collections.Counter()
            continue
        for block, instructions in re.findall(r":(\d+):(\d+)", line):
            if not EXEMPT.search(names[block]):
                current[names[block]] += int(instructions)
        case = round(passed / per_mark)
        if current.total() > max(INTERVAL * 1.9, longest.get(case, collections.Counter()).total()):
            longest[case] = current
    return longest
