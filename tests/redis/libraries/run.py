#!/usr/bin/env python3
"""Six client libraries, unmodified and from their registries, each as a plain client, as a client of a cluster and, but for
node-redis, of Sentinel. Its program connects, sends a pipeline and a transaction, listens to a channel, says `ready`, and then counts while the node that it is connected
to, or that leads, is killed. When it has been told that service is back, and could count twenty times more, it listens again, and says
how often it has counted and how often it could not. What cannot be installed here is skipped by name. Ends with
`N passed, N failed, N skipped`."""
import argparse
import os
import shutil
import subprocess
import sys
from typing import Callable

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster
from lib.install import install
from lib.report import WATCHDOG, Failed, Suite, expect

HERE = os.path.dirname(os.path.abspath(__file__))


def node_js(place: str) -> dict[str, list[str]]:
    install(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", place, "ioredis@6", "redis@6"])
    for name in ("ioredis.js", "node_redis.js", "steps.js"):
        shutil.copy(f"{HERE}/{name}", place)
    return {"node-redis": ["node", f"{place}/node_redis.js"], "ioredis": ["node", f"{place}/ioredis.js"]}


def python(place: str) -> dict[str, list[str]]:
    return {"redis-py": [sys.executable, f"{HERE}/redis_py.py"]}


def go(place: str) -> dict[str, list[str]]:
    shutil.copytree(f"{HERE}/go", place)
    install(["go", "-C", place, "mod", "tidy"])
    install(["go", "-C", place, "build", "-o", "program", "."])
    return {"go-redis": [f"{place}/program"]}


def java(place: str) -> dict[str, list[str]]:
    shutil.copytree(f"{HERE}/java", place)
    install(["mvn", "-q", "-B", "-f", f"{place}/pom.xml", "dependency:copy-dependencies", f"-DoutputDirectory={place}/jars"])
    run_java = ["java", "-Xshare:auto", "-cp", f"{place}/jars/*"]
    return {"Jedis": run_java + [f"{place}/Jedis.java"], "Lettuce": run_java + [f"{place}/Lettuce.java"]}


def survives(cluster: Cluster, mode: str, words: list[str]) -> str:
    """The program's first node, which leads, dies and comes back, as under any supervisor: some libraries stay with the node to which they have
    subscribed. Another one leads by then. Under a client of Sentinel it stays dead."""
    leader = cluster.leader()
    with leader.client() as c:
        c.must("FLUSHALL")
    ports = [leader.redis_port] + [n.redis_port for n in cluster.nodes if n is not leader]
    program = subprocess.Popen(DIE_WITH_PARENT + words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                               text=True, env={**os.environ, "MODE": mode, "PORTS": ",".join(map(str, ports))})
    assert program.stdin and program.stdout
    try:
        first = program.stdout.readline()
        if first != "ready\n":
            raise Failed(f"it says {first!r}: {program.communicate(timeout=WATCHDOG)[1][-1500:]}")
        leader.kill9()
        cluster.leader()
        if mode != "sentinel":
            leader.start()
        try:
            out, problem = program.communicate("back\n", timeout=3 * WATCHDOG)
        except subprocess.TimeoutExpired as late:
            raise Failed(f"it does not go on: {late.stdout!r} {late.stderr!r}"[:1500]) from late
        expect(out.startswith("ok "), f"it ended with {program.returncode}: {(out + problem)[-1500:]}")
    finally:
        program.kill()
        cluster.make_whole()
    done, failed = (int(n) for n in out.split()[1:3])
    with cluster.leader().client() as c:
        counted = int(c.must("GET", "counter"))
    # Libraries send again what had no answer, so some may have counted twice; none is missing.
    expect(counted >= done, f"{done} increments were acknowledged, and {counted} are there")
    return f"{done} done, {failed} failed, {counted} counted"


def main() -> None:
    words = argparse.ArgumentParser(description=__doc__)
    words.add_argument("names", nargs="*", help="only these libraries (default: all)")
    names = words.parse_args().names
    suite = Suite("libraries")
    makers: dict[str, Callable[[str], dict[str, list[str]]]] = {"JavaScript": node_js, "Python": python, "Go": go, "Java": java}
    with Cluster(os.path.join(suite.dir, "cluster"), flags=["--memory", "256MB", *LONG_REQUEST_TIMEOUT]) as cluster:
        cluster.start()
        for language, make in makers.items():
            programs: dict[str, list[str]] = {}
            with suite.case(f"libraries for {language} are installed"):
                programs = make(os.path.join(suite.dir, language.lower()))
            for name, command in programs.items():
                modes = ["plain", "cluster"] + ["sentinel"] * (name != "node-redis")  # its version 4 has none
                for mode in () if names and name not in names else modes:
                    with suite.case(f"{name}, {mode}: a node dies under it"):
                        suite.say(survives(cluster, mode, command))
    sys.exit(suite.finish())


if __name__ == "__main__":
    main()
