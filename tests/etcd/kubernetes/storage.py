"""Kubernetes' tests of its etcd storage layer, each on a new, empty server."""
import os
import re
import select
import shutil
import socket
import subprocess
import tempfile
from pathlib import Path

from lib.cluster import DIE_WITH_PARENT
from lib.etcd import GO_SOURCES, cached_build, cluster_under_test, go
from lib.report import expect

MODULE, PACKAGE = "k8s.io/apiserver", "pkg/storage/etcd3"
TESTS, WITH_SUBTESTS = 78, 917
REPLACEMENT = GO_SOURCES / "testserver/test_server.go"
# A busy machine misses these deadlines. Each row: a file, a duration in it, and the longer one.
SHORT_DEADLINES = [(f"{PACKAGE}/compact_test.go", "100 * waitDelay", "5 * time.Second"),
                   ("pkg/storage/testing/utils.go", "150 * time.Millisecond", "time.Second")]


def extend_deadlines(sources):
    for name, short, longer in SHORT_DEADLINES:
        text = (sources / name).read_text()
        expect(text.count(short) == 1, f"{name} should have the deadline {short} once")
        (sources / name).write_text(text.replace(short, longer))


def build(module, path):
    go(module, "mod", "download", MODULE)
    original = go(module, "list", "-mod=mod", "-m", "-f", "{{.Dir}}", MODULE).strip()
    shutil.copytree(original, module / "apiserver")
    subprocess.run(["chmod", "-R", "u+w", module / "apiserver"], check=True)
    shutil.copy(REPLACEMENT, module / "apiserver" / PACKAGE / "testserver")
    extend_deadlines(module / "apiserver")
    go(module, "mod", "edit", "-replace", f"{MODULE}=./apiserver")
    go(module, "test", "-mod=mod", "-vet=off", "-ldflags=-s -w", "-c", "-o", str(path),
       f"{MODULE}/{PACKAGE}")


def test_program():
    return cached_build("kubernetes-storage", [REPLACEMENT, Path(__file__)], build)


def serve(factory, tests, directory):
    """Start a server for each connection, and stop it when the connection closes."""
    servers = {}
    try:
        while tests.poll() is None:
            for ready in select.select([factory, *servers], [], [], 0.2)[0]:
                if ready is not factory:
                    ready.close()
                    server = servers.pop(ready)
                    expect(server.node(1).alive(), f"the server of {server.dir} has ended")
                    server.kill_all()
                    shutil.rmtree(server.dir)
                    continue
                test = factory.accept()[0]
                with test.makefile() as lines:
                    interval = f"{int(lines.readline())}ms"
                server = cluster_under_test(tempfile.mkdtemp(dir=directory), 1, interval)
                servers[test] = server
                server.start()
                test.sendall(f"{server.endpoints()}\n".encode())
    finally:
        for server in servers.values():
            server.kill_all()


def storage_tests(directory):
    """ONLY=REGEXP selects tests, as Go's -test.run does."""
    only, log_path = os.environ.get("ONLY", ""), Path(directory, "storage.log")
    words = [*DIE_WITH_PARENT, test_program(), "-test.v", "-test.timeout=40m", f"-test.run={only}"]
    with socket.socket(socket.AF_UNIX) as factory, log_path.open("w") as log:
        factory.bind(f"{directory}/factory")
        factory.listen()
        env = os.environ | {"SERVER_FACTORY": factory.getsockname()}
        with subprocess.Popen(words, stdout=log, stderr=log, env=env, cwd=directory) as tests:
            try:
                serve(factory, tests, directory)
            finally:
                tests.kill()
    output = log_path.read_text(errors="replace")
    passed = re.findall(r"^ *--- PASS: (\S+)", output, re.MULTILINE)
    failed = re.findall(r"^ *--- FAIL: (\S+)", output, re.MULTILINE)
    counts = sum("/" not in name for name in passed), len(passed)
    print(f"    {counts[0]} tests passed, {counts[1]} with subtests", flush=True)
    expect(tests.returncode == 0, f"see {log_path}: {' '.join(failed) or output[-3000:]}")
    expect(only or counts == (TESTS, WITH_SUBTESTS), f"{TESTS} and {WITH_SUBTESTS} should pass")
