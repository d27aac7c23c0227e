#!/usr/bin/env python3
"""The command line as people meet it: what is printed, what is refused and with which remedy, what a signal
does. Ends with `N passed, N failed, N skipped`."""
import contextlib
import glob
import os
import re
import resource
import shutil
import signal
import socket
import subprocess
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import arguments
import load
import logins
import secured_verbs
import words
from lib import walfile
from lib.cluster import ADMIN_PORT, DIE_WITH_PARENT, EXTRA_PORT, LONG_REQUEST_TIMEOUT, PEER_PORT, REDIS_PORT, binary, free_offset, http_get
from lib.namespaces import in_namespaces, must
from lib.report import WATCHDOG, Skip, aim, expect, run_cases, wait_until
from lib.resp import Client

COMMANDS = ["start", "demo", "status", "top", "price", "why-unavailable", "explain", "ks", "node", "group", "rebalance", "backup", "schedule", "restore", "recover", "settings", "config", "encryption", "limits", "secret", "audit", "verify", "sim", "check",
            "bench", "wal", "version", "help", "metrics", "forecast", "logs", "bundle"]


def quorate(*words, **options):
    """Run to the end: (exit status, all it said)."""
    done = subprocess.run([binary(), *words], capture_output=True, text=True, timeout=WATCHDOG,
                          stdin=subprocess.DEVNULL, check=False, **options)
    return done.returncode, done.stdout + done.stderr


class Running:
    """A quorate that stays, its output in a file."""

    def __init__(self, directory, *words, **options):
        self.path = os.path.join(directory, f"out-{time.monotonic_ns()}")
        with open(self.path, "wb") as out:
            self.process = subprocess.Popen(DIE_WITH_PARENT + [binary(), *words], stdin=subprocess.DEVNULL,
                                            stdout=out, stderr=subprocess.STDOUT, **options)

    def text(self):
        with open(self.path, encoding="utf-8", errors="replace") as f:
            return f.read()

    def wait_for(self, what):
        def said():
            expect(self.process.poll() is None or what in self.text(),
                   f"it ended with {self.process.poll()}: {self.text()[-600:]}")
            return what in self.text()
        wait_until(said, f"it prints {what!r}")

    def stop(self, number=signal.SIGTERM):
        self.process.send_signal(number)
        return self.process.wait(WATCHDOG)

    def end(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()


@contextlib.contextmanager
def running(directory, *words, **options):
    r = Running(directory, *words, **options)
    try:
        yield r
    finally:
        r.end()


def ports(offset):
    return ["--redis-port", str(REDIS_PORT + offset), "--peer-port", str(PEER_PORT + offset),
            "--admin-port", str(ADMIN_PORT + offset)]


def children(pid):
    with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as f:
        return [int(word) for word in f.read().split()]


def is_alive(pid):
    try:
        with open(f"/proc/{pid}/stat", encoding="ascii", errors="replace") as f:
            fields = f.read().rsplit(")", 1)[1].split()
        return fields[0] not in "ZX" or int(fields[17]) > 1  # other threads still hold the files
    except OSError:
        return False


def every_command_explains_itself(_):
    for command in COMMANDS:
        code, said = quorate(command, "--help")
        expect(code == 0, f"{command} --help ends with {code}")
        expect("xample" in said or "quorate " in said, f"{command} --help has no example")
    code, said = quorate()
    expect(code == 0 and all(c in said for c in COMMANDS), f"quorate alone does not list its commands: {said}")


def wrong_words_are_named(_):
    for words, claims in [(["strat"], ["strat"]),
                          (["start", "--memroy", "1GB"], ["--memroy", "--memory"]),
                          (["start", "--memory", "12XB"], ["--memory", "12XB", "256MB"]),
                          (["start", "--node", "2"], ["--node", "--peers"]),
                          (["demo", "--nodes", "8"], ["--nodes", "1 to 7"]),
                          (["wal", "verify"], ["DIR"])]:
        code, said = quorate(*words)
        expect(code == 2, f"{words} ends with {code}")
        for claim in claims:
            expect(claim in said, f"{words} does not mention {claim}: {said}")


def bare_start_founds_a_cluster(directory):
    data, offset = os.path.join(directory, "bare"), free_offset(1)
    ids = []
    for value in ("first", "second"):
        with running(directory, "start", "--dir", data, *ports(offset), *LONG_REQUEST_TIMEOUT) as node:
            node.wait_for("admin ")
            ids.append(re.search(r"cluster +([0-9a-f]{32})", node.text()).group(1))
            client = Client("127.0.0.1", REDIS_PORT + offset)
            if value == "second":
                # A node serves when it knows whether there are users.
                wait_until(lambda: getattr(client.call("GET", "k"), "name", "") != "NOQUORUM", "it serves again")
                kept = client.call("GET", "k")
                expect(kept == b"first", f"the data is gone after a restart: {kept}")

            def written():
                with contextlib.suppress(Exception):
                    return client.call("SET", "k", value) in (b"OK", "OK")
                return False
            wait_until(written, "a write is answered")
            expect(node.stop() == 0, "SIGTERM does not end it with 0")
    expect(ids[0] == ids[1], f"the cluster id changed: {ids}")


def a_directory_has_one_owner(directory):
    data, offset = os.path.join(directory, "owned"), free_offset(1)
    with running(directory, "start", "--dir", data, *ports(offset)) as node:
        node.wait_for("admin ")
        code, said = quorate("start", "--dir", data, *ports(free_offset(1)))
        expect(code == 1 and str(node.process.pid) in said, f"a second process is not refused by pid: {said}")
        node.stop()
    peers = "1=127.0.0.1:7001,2=127.0.0.1:7002"
    code, said = quorate("start", "--dir", data, "--node", "2", "--peers", peers)
    expect(code == 1 and "node 1" in said and "2 " in said, f"another node's directory is not refused: {said}")
    other = "0123456789abcdef0123456789abcdef"
    code, said = quorate("start", "--dir", data, "--cluster-id", other)
    expect(code == 1 and other in said, f"another cluster's directory is not refused: {said}")


def what_is_missing_is_named(directory):
    """A node that is alone does not start as if it were new, and goes on when the piece is back, or when that is accepted."""
    data, offset = os.path.join(directory, "pieces"), free_offset(1)
    words = ["start", "--dir", data, *ports(offset)]

    def value():
        with contextlib.suppress(Exception):
            return Client("127.0.0.1", REDIS_PORT + offset).call("GET", "k")
        return None

    def written():
        with contextlib.suppress(Exception):
            return Client("127.0.0.1", REDIS_PORT + offset).call("SET", "k", "v") in (b"OK", "OK")
        return False

    with running(directory, *words) as node:
        wait_until(written, "a write is answered")
        expect(node.stop() == 0, "SIGTERM does not end it with 0")
    for piece in ("wal", "replicas", "identity"):
        os.rename(os.path.join(data, piece), os.path.join(directory, "away"))
        code, said = quorate(*words)
        expect(code == 1 and piece in said and "ut it back" in said, f"without {piece}: {code} {said}")
        if piece == "wal":
            shutil.rmtree(os.path.join(data, piece))
        os.rename(os.path.join(directory, "away"), os.path.join(data, piece))
    with running(directory, *words) as node:
        wait_until(lambda: value() == b"v", "all is there when the pieces are back")
        node.stop()
    shutil.rmtree(os.path.join(data, "wal"))
    with open(os.path.join(data, "accept-loss"), "w", encoding="ascii"):
        pass
    with running(directory, *words) as node:
        wait_until(lambda: value() == b"v", "what a checkpoint had is there without the log")
        wait_until(lambda: not os.path.exists(os.path.join(data, "accept-loss")), "it was accepted for one start")
        node.stop()


def a_log_is_whole_when_its_file_is_back(directory):
    """Whoever is told to put a file back finds all that was acknowledged, however often the node was started without it."""
    data, offset = os.path.join(directory, "back"), free_offset(1)
    words = ["start", "--dir", data, *ports(offset), "--wal-segment", "2MB", "--value-max", "256KB", "--log-keep", "30MB",
             *LONG_REQUEST_TIMEOUT]

    def keys():
        with contextlib.suppress(Exception):
            return Client("127.0.0.1", REDIS_PORT + offset).call("DBSIZE")
        return None

    with running(directory, *words) as node:
        wait_until(lambda: keys() == 0, "it serves")
        client = Client("127.0.0.1", REDIS_PORT + offset)
        for i in range(100):
            client.must("SET", f"k{i}", "v" * 50000)
        node.process.kill()
        node.process.wait()
    for lost in (walfile.units(data)[-1].path, walfile.segments(data)[0]):
        away = os.path.join(directory, os.path.basename(lost))
        os.rename(lost, away)
        for _ in range(2):
            code, said = quorate(*words)
            expect(code == 1 and "ut it back" in said, f"without {lost}: {code} {said}")
        os.replace(away, lost)
    with running(directory, *words) as node:
        wait_until(lambda: keys() == 100, lambda: f"all keys are there, not {keys()}")
        node.stop()


def rows_outlive_a_log_that_lost_its_end(directory):
    """A table that cannot be read is made anew from the log, unless that has lost something, too: then both stay as they are."""
    data, offset = os.path.join(directory, "both"), free_offset(1)
    words = ["start", "--dir", data, *ports(offset)]

    def written(key, size):
        with contextlib.suppress(Exception):
            return Client("127.0.0.1", REDIS_PORT + offset).call("SET", key, "v" * size) in (b"OK", "OK")
        return False

    with running(directory, *words) as node:
        wait_until(lambda: written("k", 5000), "a write is answered")
        wait_until(lambda: written("lost", 1), "the write that the log will lose is answered")
        ends = walfile.units(data)[-1].end_lsn
        wait_until(lambda: walfile.witnessed(data) >= ends, "the witness knows of it")
        expect(node.stop() == 0, "SIGTERM does not end it with 0")
    table = max(glob.glob(os.path.join(data, "store", "*.sst")), key=os.path.getsize)
    walfile.flip(table, 20)
    os.mkdir(os.path.join(data, "store.mend"))  # as a life leaves it that met the table
    with open(os.path.join(data, "store.mend", str(int(os.path.basename(table)[:-4]))), "w", encoding="ascii"):
        pass
    units = walfile.units(data)
    behind = next(i for i, u in enumerate(units) if u.length > 5000) + 1
    with open(units[behind].path, "r+b") as log:
        log.seek(units[behind].offset)
        log.write(bytes(units[-1].offset + walfile.BLOCK - units[behind].offset))
    code, said = quorate(*words)
    expect(code == 1 and "Nothing was changed" in said, f"{code} {said}")
    expect(os.path.exists(table), "the rows are gone")


def who_joins_founds_nothing_by_itself(directory):
    offset, mine = free_offset(1), free_offset(1)
    there, stranger = os.path.join(directory, "member"), os.path.join(directory, "stranger")
    words = ["start", "--dir", stranger, "--join", f"127.0.0.1:{PEER_PORT + offset}", *ports(mine)]
    with running(directory, *words) as alone:
        alone.wait_for(": it cannot be reached; retrying")
        expect(alone.stop() == 0, "SIGTERM does not end a node that waits to be let in")
        expect("founding" not in alone.text(), f"it founded a cluster: {alone.text()}")
    with running(directory, "start", "--dir", there, *ports(offset)) as node:
        node.wait_for("founding the cluster")
        wrong = [f"127.0.0.1:{ADMIN_PORT + offset}" if word.startswith("127.0.0.1:") else word for word in words]
        with running(directory, *wrong) as lost:
            lost.wait_for("does not answer like a node's peer port")
        with running(directory, *words) as joined:  # with the incarnation it has

            def serves():
                with contextlib.suppress(Exception):
                    return Client("127.0.0.1", REDIS_PORT + mine).call("PING") == "PONG"
                return False
            wait_until(serves, "the new member serves")
            wait_until(lambda: f":{REDIS_PORT + mine}" in quorate("node", "list", "--node", f"127.0.0.1:{ADMIN_PORT + offset}")[1],
                       "the member is listed")
            expect("founding" not in joined.text(), f"it founded a cluster: {joined.text()}")
            joined.stop()
        expect(node.stop() == 0, "SIGTERM does not end it with 0")


def a_port_in_use_is_explained(directory):
    offset = free_offset(1)
    with socket.socket() as holder:
        holder.bind(("127.0.0.1", ADMIN_PORT + offset))
        holder.listen()
        code, said = quorate("start", "--dir", os.path.join(directory, "ports"), *ports(offset))
        expect(code == 1, f"start ends with {code}")
        for claim in (str(ADMIN_PORT + offset), str(os.getpid()), "--admin-port"):
            expect(claim in said, f"start does not mention {claim}: {said}")
        code, said = quorate("demo", "--nodes", "1", "--dir", os.path.join(directory, "ports2"),
                             "--port-offset", str(offset))
        expect(code == 2, f"demo ends with {code}")
        for claim in (str(ADMIN_PORT + offset), str(os.getpid()), "--port-offset"):
            expect(claim in said, f"demo does not mention {claim}: {said}")


def disk_choices_serve(directory):
    for words, claim in [(["--io", "thread"], "thread"), (["--io", "thread", "--direct", "off"], "buffered"),
                         (["--io", "auto"], "data ")]:
        data, offset = os.path.join(directory, "disk"), free_offset(1)
        shutil.rmtree(data, ignore_errors=True)
        with running(directory, "start", "--dir", data, *ports(offset), *words) as node:
            node.wait_for("admin ")
            wait_until(lambda: "data " in node.text(), "the whole banner")
            expect(claim in node.text(), f"{words}: no {claim!r} in {node.text()}")
            expect(node.stop() == 0, f"{words}: it does not stop cleanly")


def variables_and_a_file_set_the_same_names(directory):
    offset = free_offset(1)
    config = os.path.join(directory, "quorate.yaml")
    with open(config, "w", encoding="ascii") as f:
        f.write(f"redis-port: {REDIS_PORT + offset}\npeer-port: 1\ndir: {directory}/from-file\n")
    environment = dict(os.environ, QUORATE_CONFIG=config, QUORATE_PEER_PORT=str(PEER_PORT + offset),
                       QUORATE_ADMIN_PORT="2")
    with running(directory, "start", "--admin-port", str(ADMIN_PORT + offset), env=environment) as node:
        node.wait_for("admin ")
        for port in (REDIS_PORT, PEER_PORT, ADMIN_PORT):
            expect(f":{port + offset}" in node.text(), f"port {port + offset} is not used: {node.text()}")
        expect(os.path.isdir(f"{directory}/from-file"), "the file's dir is not used")
        node.stop()


def few_open_files_are_named(directory):
    def lower():
        resource.setrlimit(resource.RLIMIT_NOFILE, (512, 512))

    offset = free_offset(1)
    words = ["start", "--dir", os.path.join(directory, "few"), "--clients-max", "5000", *ports(offset)]
    with running(directory, *words, preexec_fn=lower) as node:
        wait_until(lambda: node.process.poll() is not None or "admin " in node.text(), "it starts or refuses")
        if node.process.poll() is None:
            raise Skip("this user may raise the limit, and the node did")
        for claim in ("512", "--clients-max", "ulimit -n"):
            expect(claim in node.text(), f"no {claim!r} in {node.text()}")


def demo_words(directory, offset, *more):
    return ["demo", "--nodes", "3", "--dir", os.path.join(directory, "demo"), "--port-offset", str(offset), *more]


def demo_stops_by_an_ignored_sigint(directory):
    with running(directory, *demo_words(directory, free_offset()),
                 preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_IGN)) as demo:
        demo.wait_for("ready\n")
        nodes = children(demo.process.pid)
        expect(len(nodes) == 3, f"{len(nodes)} nodes")
        expect(demo.stop(signal.SIGINT) == 0, "it does not end with 0")
        expect(not any(is_alive(pid) for pid in nodes), "a node is left")


def demo_runs_without_etcd_if_its_port_is_taken(directory):
    offset = free_offset(extra=3)
    with socket.create_server(("127.0.0.1", EXTRA_PORT + offset + 1)), \
            running(directory, *demo_words(directory, offset, "--etcd-port", str(EXTRA_PORT))) as demo:
        demo.wait_for("ready\n")
        for claim in ("without the etcd API", str(EXTRA_PORT + offset + 1), "--etcd-port"):
            expect(claim in demo.text(), f"no {claim!r} in {demo.text()}")
        expect(demo.stop(signal.SIGINT) == 0, "it does not end with 0")


def demo_stops_although_a_node_is_frozen(directory):
    with running(directory, *demo_words(directory, free_offset())) as demo:
        demo.wait_for("ready\n")
        nodes = children(demo.process.pid)
        os.kill(nodes[0], signal.SIGSTOP)
        started = time.monotonic()
        expect(demo.stop(signal.SIGTERM) == 0, "it does not end with 0")
        aim(time.monotonic() - started, 10, "the demo stops although a node is frozen")
        expect(not any(is_alive(pid) for pid in nodes), "a node is left")


def nodes_end_with_the_demo(directory):
    with running(directory, *demo_words(directory, free_offset())) as demo:
        demo.wait_for("ready\n")
        nodes = children(demo.process.pid)
        demo.process.kill()
        wait_until(lambda: not any(is_alive(pid) for pid in nodes), "the nodes are gone")


def a_dead_node_is_reported_with_its_command(directory):
    with running(directory, *demo_words(directory, free_offset())) as demo:
        demo.wait_for("ready\n")
        victim = children(demo.process.pid)[1]
        os.kill(victim, signal.SIGKILL)
        demo.wait_for("killed by SIGKILL")
        demo.wait_for("--redis-port")
        line = next(l for l in demo.text().splitlines() if " start --node" in l)
        node = subprocess.Popen(DIE_WITH_PARENT + line.split(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            port = int(re.search(r"--redis-port (\d+)", line).group(1))

            def answers():
                with contextlib.suppress(Exception):
                    return Client("127.0.0.1", port).call("GET", "nothing") is None
                return False
            wait_until(answers, "the printed command brings the node back")
        finally:
            node.terminate()
            node.wait(WATCHDOG)
        demo.stop()


def demo_remembers_its_size(directory):
    code, said = quorate("demo", "--nodes", "5", "--dir", os.path.join(directory, "demo"))
    expect(code == 2 and "--nodes 3" in said, f"another number of nodes is not refused: {said}")


def wal_command_reads_a_log(directory):
    node = os.path.join(directory, "demo", "node1")
    code, said = quorate("wal", "verify", node)
    expect(code == 0 and ", 0 damaged" in said, f"verify: {code} {said}")
    code, said = quorate("wal", "inspect", node)
    expect(code == 0 and "hard-state" in said, f"inspect: {code} {said[-300:]}")
    code, said = quorate("wal", "verify", os.path.join(directory, "nowhere"))
    expect(code == 2 and "nowhere" in said, f"a missing directory: {code} {said}")


def value_limits_must_agree(directory):
    """A node with another --value-max is refused, and both sides say why."""
    offset = free_offset()
    peers = ",".join(f"{n}=127.0.0.1:{PEER_PORT + offset + n - 1}" for n in (1, 2, 3))
    with contextlib.ExitStack() as stack:
        nodes = []
        for n in (1, 3):  # without node 2 there is no quorum, so /readyz keeps saying what is missing
            nodes.append(stack.enter_context(running(
                directory, "start", "--dir", os.path.join(directory, f"limit{n}"), "--node", str(n), "--peers", peers,
                "--redis-port", str(REDIS_PORT + offset + n - 1), "--admin-port", str(ADMIN_PORT + offset + n - 1),
                "--value-max", "2MB" if n == 3 else "1MB")))
        nodes[0].wait_for("node=3 ours=1048576 theirs=2097152")
        nodes[1].wait_for("node=1 ours=2097152 theirs=1048576")
        for path, what in (("cluster", "its --value-max is 2097152, here it is 1048576"), ("readyz", "node 3 is refused")):
            status, body = http_get("127.0.0.1", ADMIN_PORT + offset, f"/{path}")
            expect(what in (body if isinstance(body, str) else body.decode()), f"/{path} says {status} {body!r}")


def an_import_takes_no_files_of_others(directory):
    """Its --dir goes with it, also when it fails."""
    source, place, other = (os.path.join(directory, name) for name in ("dump.rdb", "place", "place/other"))
    os.mkdir(place)
    for path in (source, other):
        with open(path, "w", encoding="ascii") as f:
            f.write("mine")
    code, said = quorate("import", source, "--to", "127.0.0.1:1", "--dir", place)
    expect(code == 1 and "other files, like other" in said, f"{code} {said}")
    expect(os.path.exists(other), "a file that was there is gone")


CASES = [
    ("every command explains itself", every_command_explains_itself),
    ("wrong words are refused with the remedy", wrong_words_are_named),
    ("a bare start founds a cluster and keeps its id and data", bare_start_founds_a_cluster),
    ("a directory has one owner", a_directory_has_one_owner),
    ("a node that is alone names what is missing of its directory", what_is_missing_is_named),
    ("a log is whole again when its file is back", a_log_is_whole_when_its_file_is_back),
    ("damaged rows stay where the log has lost its end", rows_outlive_a_log_that_lost_its_end),
    ("who joins founds nothing by itself", who_joins_founds_nothing_by_itself),
    ("a port in use is named with its process and the flag that helps", a_port_in_use_is_explained),
    ("every way to the disk serves", disk_choices_serve),
    ("variables and a file set the same names", variables_and_a_file_set_the_same_names),
    ("an open-file limit too low is named", few_open_files_are_named),
    ("the demo runs without etcd if a port of that is taken", demo_runs_without_etcd_if_its_port_is_taken),
    ("the demo stops by SIGINT although it was inherited as ignored", demo_stops_by_an_ignored_sigint),
    ("the demo stops although a node is frozen", demo_stops_although_a_node_is_frozen),
    ("the nodes end with the demo", nodes_end_with_the_demo),
    ("a dead node is reported with the command that starts it", a_dead_node_is_reported_with_its_command),
    ("the demo's number of nodes stays with the data", demo_remembers_its_size),
    ("nodes whose value limits differ refuse each other", value_limits_must_agree),
    ("quorate wal verifies and shows a log", wal_command_reads_a_log),
    ("an import takes no files of others with it", an_import_takes_no_files_of_others),
] + load.CASES + words.CASES + arguments.CASES + logins.CASES + secured_verbs.CASES


if __name__ == "__main__":
    if not in_namespaces("net"):  # or else the cases with a SecuredCluster are skipped
        must("ip", "link", "set", "lo", "up")
    run_cases("cli", CASES)
