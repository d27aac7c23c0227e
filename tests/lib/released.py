"""The programs as they were released, whose clusters, directories and clients every later one goes on with. Each is built from this
repository's own history, unless its environment variable names a ready binary."""
import fcntl
import functools
import os
import subprocess
import tempfile

from lib.cache import CACHE
from lib.cluster import ROOT, Cluster
from lib.patience import administer
from lib.report import WATCHDOG, Failed, Skip, wait_until

RELEASED = "899dde3"  # the first release, of format level 1
LEVEL_2 = "8a6c1c4"
LEVEL_3 = "8547c5c2"
VARIABLES = {RELEASED: "QUORATE_RELEASED", LEVEL_2: "QUORATE_RELEASED_8A6C1C4", LEVEL_3: "QUORATE_RELEASED_8547C5C2"}
BUILDS = os.path.join(CACHE, "released")
BUILD_SECONDS = 1800


def _run(words, seconds, **options):
    return subprocess.run(words, capture_output=True, text=True, timeout=seconds, check=False, **options)


def _sources(release, into):
    """The tree of that commit; a checkout without history has none."""
    if _run(["git", "-C", ROOT, "rev-parse", "--verify", "--quiet", f"{release}^{{commit}}"], 20).returncode:
        raise Skip(f"the released program is {release}, which this checkout's history does not have; {VARIABLES[release]} names a built one")
    os.makedirs(into, exist_ok=True)
    packed = subprocess.run(["git", "-C", ROOT, "archive", release], stdout=subprocess.PIPE, timeout=60, check=True)
    subprocess.run(["tar", "-x", "-C", into], input=packed.stdout, timeout=60, check=True)


def released_binary(release=RELEASED):
    """Built once into the user's cache, which all checkouts share."""
    given = os.environ.get(VARIABLES[release])
    if given:
        return os.path.abspath(given)
    program = os.path.join(BUILDS, release, "quorate")
    os.makedirs(os.path.dirname(program), exist_ok=True)
    with open(f"{program}.lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # suites run at the same time
        # After an update of the system, the libraries of a cached program may be gone.
        if not os.path.exists(program) or _run([program, "--help"], WATCHDOG).returncode:
            _build(release, program)
    return program


def _build(release, program):
    """Without optimisation, debug information and warnings. The objects are not kept."""
    with tempfile.TemporaryDirectory(dir=os.path.dirname(program)) as place:
        source, out = os.path.join(place, "source"), os.path.join(place, "out")
        _sources(release, source)
        made = _run(["cmake", "-S", source, "-B", out, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=None",
                     "-DCMAKE_C_FLAGS=-w -pipe", "-DCMAKE_CXX_FLAGS=-w -pipe"], BUILD_SECONDS)
        if not made.returncode:
            made = _run(["ninja", "-C", out, f"-j{len(os.sched_getaffinity(0))}", "quorate"], BUILD_SECONDS)
        if made.returncode:
            raise Failed(f"the released program does not build: {(made.stdout + made.stderr)[-300:]}")
        os.replace(os.path.join(out, "quorate"), program)


@functools.cache
def newest_level(program):
    """The highest format level that this binary supports: a new cluster starts at it."""
    with tempfile.TemporaryDirectory() as directory, Cluster(directory, 1, ["--memory", "128MB"], binary_file=program) as cluster:
        cluster.start()
        return wait_until(lambda: (cluster.ask("/v1/version") or {}).get("version"), "a new cluster tells its level")


def raise_level(cluster):
    """Raise the cluster to the newest level of its binary, and wait until every node knows. Returns that level."""
    level = newest_level(cluster.binary)

    def supported():
        answer = cluster.ask("/v1/nodes?leader=1")
        return answer and all(row["version-max"] == level for row in answer["nodes"])
    wait_until(supported, f"the metadata service knows that all nodes support level {level}", every=0.1)
    administer(cluster, "version", "raise")
    wait_until(lambda: all((n.ask("/v1/version") or {}).get("version") == level for n in cluster.nodes), f"all nodes work at level {level}", every=0.1)
    return level
