#!/usr/bin/env python3
"""Quorate's S3 API beside MinIO: six nodes each, with four data and two parity fragments.

wrk and curl send presigned requests, spread over all nodes. Each figure is the median over rounds
that measure both sides one after the other. The results go to bench/results/s3.json, and with
--docs to docs/reference/performance.md."""
# mypy: allow-untyped-calls

import argparse
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import docs
import report
from targets import cpu_seconds

from lib.etcd import conda
from lib.namespaces import in_namespaces, must
from lib.report import expect
from lib.s3 import KIB, MIB, Minio, S3Cluster, data, module

Side = S3Cluster | Minio
Figures = dict[str, tuple[float, float]]  # by row: the rate, and the server's CPU ms per request

NODES, CONNECTIONS, BUCKET = 6, 4, "bench"  # connections to each node
# In a container, MinIO refuses peers on 127.0.0.0/8. This address exists only in our own namespace.
MINIO_HOST = "10.77.0.1"
# (label, bytes, objects for each node, target)
SIZES = [("4 KiB", 4 * KIB, 40, "ratio ≥ 5"), ("1 MiB", MIB, 8, "ratio ≥ 1"),
         ("256 MiB", 256 * MIB, 1, "ratio ≥ 1")]
SCRIPT = """
local requests, at = {}, 0
function init(args)
    local body = args[1] == "PUT" and io.open(args[2], "rb"):read("*a") or nil
    for path in io.lines(args[3]) do
        requests[#requests + 1] = wrk.format(args[1], path, nil, body)
    end
end
function request()
    at = at % #requests + 1
    return requests[at]
end
"""


def urls(side: Side, node: int, method: str, label: str, count: int) -> list[str]:
    s3 = side.s3(side.nodes[node], signature_version="s3v4")
    return [s3.generate_presigned_url(f"{method.lower()}_object",
                                      {"Bucket": BUCKET, "Key": f"{label}/{node}/{i}"})
            for i in range(count)]


def wrk_commands(side: Side, method: str, label: str, count: int, body: Path,
                 seconds: int) -> list[list[str]]:
    script, commands = body.with_name("load.lua"), []
    script.write_text(SCRIPT)
    for node in range(NODES):
        paths, server = body.with_name(f"paths{node}"), side.url(side.nodes[node])
        paths.write_text("".join(f"{url.removeprefix(server)}\n"
                                 for url in urls(side, node, method, label, count)))
        commands.append(["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{seconds}", "--timeout", "60", "-s",
                         str(script), server, "--", method, str(body), str(paths)])
    return commands


def completed_by(commands: list[list[str]]) -> int:
    children = [subprocess.Popen(words, stdout=subprocess.PIPE, text=True) for words in commands]
    count = 0
    for child in children:
        said = child.communicate()[0]
        expect(not child.returncode and "Non-2xx" not in said and "errors" not in said, said)
        found = re.search(r"(\d+) requests in", said)
        count += int(found[1]) if found else 1
    return count


def measure(side: Side, directory: str, seconds: int) -> Figures:
    figures, body = {}, Path(directory, "body")
    for label, size, count, _ in SIZES:
        body.write_bytes(data(min(size, MIB)) * max(size // MIB, 1))
        for node in range(NODES if size <= MIB else 1):
            s3 = side.s3(side.nodes[node])
            for i in range(count):
                s3.put_object(Bucket=BUCKET, Key=f"{label}/{node}/{i}", Body=body.read_bytes())
        for method in ("GET", "PUT"):  # MinIO fails some GETs after wrk has cut off PUTs
            upload = ["-T", str(body)] if method == "PUT" else []
            commands = (wrk_commands(side, method, label, count, body, seconds) if size <= MIB else
                        [["curl", "-sSf", "--noproxy", "*", "-o", os.devnull, *upload,
                          *urls(side, 0, method, label, count)]])
            cpu, began = cpu_of(side), time.monotonic()
            done = completed_by(commands)
            rate = done / (time.monotonic() - began) * (size / 1e6 if size > MIB else 1)
            unit = "MB/s" if size > MIB else "requests/s"
            figures[f"{method} of {label}, {unit}"] = rate, (cpu_of(side) - cpu) * 1000 / done
    return figures


def cpu_of(side: Side) -> float:
    return float(sum(cpu_seconds(node.pid) for node in side.nodes))


def one_round(name: str, seconds: int) -> Figures:
    with tempfile.TemporaryDirectory(prefix="quorate-bench-") as directory:
        side: Side = (Minio(directory, NODES, 2, MINIO_HOST) if name == "MinIO" else
                      S3Cluster(directory, NODES, settings=()))
        with side:
            side.start()
            side.bucket(BUCKET, *([] if name == "MinIO" else ["code=4+2"]))
            return measure(side, directory, seconds)


def section(results: dict[str, list[Figures]], machine: str, options: argparse.Namespace) -> str:
    rows = []
    for row in results["Quorate"][0]:
        (ours, our_cpu), (theirs, their_cpu) = (
            [statistics.median(one[row][i] for one in results[name]) for i in (0, 1)]
            for name in ("Quorate", "MinIO"))
        target = next(target for label, _, _, target in SIZES if f" {label}," in row)
        rows.append([row, target, f"{ours:,.0f}", f"{theirs:,.0f}", f"{ours / theirs:.2f}",
                     f"{our_cpu / their_cpu:.2f}"])
    table = docs.table(["measurement", "target", "Quorate", "MinIO", "ratio", "ratio of CPU"], rows)
    return f"{machine}. Medians of {options.rounds} rounds of {options.seconds} s.\n\n{table}"


def prepare() -> None:
    conda("minio", "minio-server")  # the namespace has no route to download them
    module("boto3")
    if refusal := in_namespaces("net"):
        sys.exit(refusal)
    must("ip", "link", "set", "lo", "up")
    must("ip", "addr", "add", f"{MINIO_HOST}/32", "dev", "lo")


def measure_all(options: argparse.Namespace) -> dict[str, list[Figures]]:
    results: dict[str, list[Figures]] = {"Quorate": [], "MinIO": []}
    for _ in range(options.rounds):
        for name, rounds in results.items():
            rounds.append(one_round(name, options.seconds))
            print(name, rounds[-1], flush=True)
    return results


if __name__ == "__main__":
    chosen = report.parse_options(__doc__, seconds=3)
    prepare()
    report.run("s3", chosen, measure_all, section)
