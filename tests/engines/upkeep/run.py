#!/usr/bin/env python3
"""Ledgers in operation: a full disk, a limited past, restarts one by one, wrong clocks, writers that are named, agents and proofs across a change of members.
Ends with `N passed, N failed, N skipped`."""
import itertools
import os
import sys
import threading
import time
from typing import Callable

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, Node, run_limited
from lib.ledger import FLAGS, HASTY, Agent, approved, command, name, open_ledger, replace, says, status, verify
from lib.namespaces import in_namespaces, mount_tmpfs
from lib.report import Skip, aim, expect, run_cases, wait_until
from lib.resp import Client, encode


FAKETIME = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1"
AHEAD = {"LD_PRELOAD": FAKETIME, "FAKETIME": "+3600", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}


class Counting:
    """INCR by the agent until it is stopped: each answer is one more than the last one."""

    def __init__(self, agent: Agent):
        self.port, self.count, self.wrong, self.is_over = agent.port, 0, "", False
        self.thread = threading.Thread(target=self._count, daemon=True)
        self.thread.start()

    def _count(self) -> None:
        with Client("127.0.0.1", self.port) as client:
            while not self.is_over and not self.wrong:
                told = client.call("INCR", "counted")
                self.count += 1
                if told != self.count:
                    self.wrong = f"{told!r}, not {self.count}"

    def goes_on(self, what: str) -> None:
        wanted = self.count + 5
        wait_until(lambda: self.wrong or self.count >= wanted, f"{what}: the agent's client goes on")
        expect(not self.wrong, f"{what}: {self.wrong}")

    def stop(self) -> int:
        self.is_over = True
        self.thread.join()
        expect(not self.wrong, self.wrong)
        return self.count


def one_by_one(folder: str) -> None:
    with Cluster(os.path.join(folder, "restarts"), 4, flags=FLAGS, extra_ports=1) as cluster:
        cluster.start()
        with Agent(cluster, open_ledger(cluster)) as agent:
            counting = Counting(agent)
            for n in cluster.nodes:
                expect(n.terminate() == 0, f"node {n.id} stops")
                counting.goes_on(f"without node {n.id}")
                n.start()
                wait_until(lambda n=n: status(n).get(b"has-begun") == 1 and says(n, "GET", "counted"), f"node {n.id} is back")
            count = counting.stop()
            for n in cluster.nodes:
                wait_until(lambda n=n: says(n, "GET", "counted") == str(count).encode(), f"node {n.id} has {count}")


def members_change(folder: str) -> None:
    with Cluster(os.path.join(folder, "change"), 4, flags=FLAGS, extra_ports=1) as cluster:
        cluster.start()
        id = open_ledger(cluster)
        a, b, c, d = cluster.nodes
        expect(says(a, "SET", "k", "old") == "OK", "written")
        old = says(a, "Q.PROOF", "k")
        batch = int(verify(folder, id, old).split("behind batch ")[1].split(",")[0])
        path = os.path.join(folder, "older")
        with open(path, "wb") as file:
            file.write(old)
        with Agent(cluster, id) as agent:
            counting = Counting(agent)
            for lost, *others in ((c, a, b, d), (d, a, b, c)):
                lost.kill9()
                lost.wipe()
                lost.start()
                replace(cluster, others, lost.id, lost.id)
                counting.goes_on(f"with another key of node {lost.id}")
            a.kill9()
            counting.goes_on("by new members")
            a.start()
            count = counting.stop()
            agent.kill()
            agent.start()
            with Client("127.0.0.1", agent.port) as client:
                expect(client.call("INCR", "counted") == count + 1, "an agent that knows the ledger's id alone finds its members")
        expect(says(b, "SET", "k", "new") == "OK", "written")
        for n in cluster.nodes:
            wait_until(lambda n=n: says(n, "GET", "k") == b"new", f"node {n.id} serves")
            said = verify(folder, id, says(n, "Q.PROOF", "k", "SINCE", batch), "--extends", path)
            expect('"k" = "new"' in said, f"node {n.id} proves it to who knows the first members: {said}")
            said = verify(folder, id, says(n, "Q.PROOF", "k", "AT", batch))
            expect('"k" = "old"' in said, f"node {n.id} proves what it was under other members: {said}")


def many_clients(folder: str) -> None:
    """Each has a key of its own, so it knows every answer; and more commands at once than go into one request."""
    with Cluster(os.path.join(folder, "many"), 4, flags=FLAGS, extra_ports=1) as cluster:
        cluster.start()
        with Agent(cluster, open_ledger(cluster)) as agent:
            wrong, ended = [], []

            def one(own: int) -> None:
                with Client("127.0.0.1", agent.port) as client:
                    for i in range(40):
                        told, wanted = client.call("GETSET", f"own:{own}", f"{own}:{i}"), f"{own}:{i - 1}".encode() if i else None
                        if told != wanted:
                            wrong.append((told, wanted))
                ended.append(own)
            threads = [threading.Thread(target=one, args=(i,)) for i in range(8)]
            for t in threads:
                t.start()
            for t in threads:
                t.join()
            expect(len(ended) == len(threads), f"only clients {ended} got all their answers")
            expect(not wrong, f"{len(wrong)} answers of another client, or of none: {wrong[:3]}")
            with Client("127.0.0.1", agent.port) as client:
                told = client.pipeline([("INCR", "n")] * 3000 + [("PING",)])
                expect(told == [*range(1, 3001), "PONG"], f"a long pipeline: {told[:3]} ... {told[-3:]}")
                told = client.pipeline([("MULTI",), ("SET", "a", "1"), ("INCR", "a"), ("EXEC",), ("GET", "a")])
                expect(told == ["OK", "QUEUED", "QUEUED", ["OK", 2], b"2"], f"a transaction: {told}")
                client.must("SET", "long", "x" * 1_000_000)
                told = client.pipeline([("GET", "long")] * 10)
                expect([len(t) for t in told] == [1_000_000] * 10, f"long answers: {told[-1]!r:.200}")
                told = name(client.call("SET", "long", "x" * 1_100_000))
                expect(told == "ERR" and client.call("PING") == "PONG", f"a command that is too long: {told}")


def sockets_of(pid: int) -> set[str]:
    files = (os.path.realpath(f"/proc/{pid}/fd/{fd}") for fd in os.listdir(f"/proc/{pid}/fd"))
    return {os.path.basename(file) for file in files if "socket:" in file}


def slow_long_answer(folder: str) -> None:
    """The agent keeps the connections on which an answer is due."""
    with Cluster(os.path.join(folder, "slow"), 4, flags=FLAGS, extra_ports=1) as cluster:
        cluster.start()
        with Agent(cluster, open_ledger(cluster)) as agent, Client("127.0.0.1", agent.port) as client:
            client.must("SET", "long", "x" * 100_000)
            for n in cluster.nodes:
                wait_until(lambda n=n: says(n, "STRLEN", "long") == 100_000, f"node {n.id} has the value")
            for n in cluster.nodes:
                n.pause()
            before = sockets_of(agent.process.pid)
            client.send("GET", "long")
            time.sleep(4)  # the input: after 3 s an agent replaces connections on which no answer is due
            kept = before & sockets_of(agent.process.pid)
            for n in cluster.nodes:
                n.resume()
            expect(len(kept) >= 4, f"it listens, and keeps the client and the two members that it needs: {kept} of {before}")
            told = client.receive()
            expect(told == b"x" * 100_000, f"the answer: {told!r:.200}")


def long_answer_asked_late(folder: str) -> None:
    """Only the primary gets the request before it runs. The agent needs a second member's answer."""
    with Cluster(os.path.join(folder, "late"), 4, flags=FLAGS, extra_ports=1) as cluster:
        cluster.start()
        with Agent(cluster, open_ledger(cluster)) as agent, Client("127.0.0.1", agent.port) as client:
            client.must("SET", "long", "x" * 100_000)
            primary = status(cluster.node(1))[b"primary"]
            for n in cluster.nodes:
                if n.id != primary:
                    says(n, "CLIENT", "KILL", "TYPE", "normal")
            told = client.call("GET", "long")
            expect(told == b"x" * 100_000, f"the answer: {told!r:.200}")


def clocks_were_ahead(folder: str) -> None:
    if not os.path.exists(FAKETIME):
        raise Skip("there is no libfaketime")
    with Cluster(os.path.join(folder, "clocks"), 4, flags=FLAGS, extra_ports=1) as cluster:
        for n in cluster.nodes:
            n.env = AHEAD
        cluster.start()
        id = open_ledger(cluster)
        with Agent(cluster, id, "--key", os.path.join(folder, "agent.key")) as agent:
            agent.kill()
            agent.start(**AHEAD)
            with Client("127.0.0.1", agent.port) as client:
                expect(client.call("INCR", "n") == 1, "written an hour ahead")
            for n in cluster.nodes:
                n.kill9()
                n.env = {}
            cluster.start()
            for n in cluster.nodes:
                wait_until(lambda n=n: says(n, "SET", "back", str(n.id)) == "OK", f"node {n.id} writes by the right time")
            expect(says(cluster.nodes[0], "SET", "lock", "me", "PX", "100") == "OK", "a key with a TTL")
            wait_until(lambda: says(cluster.nodes[1], "GET", "lock") is None, "it expires")
            agent.kill()
            agent.start()
            with Client("127.0.0.1", agent.port) as client:
                expect(client.call("INCR", "n") == 2, "and so does the agent, with the same key")


def request_outlives_a_wrong_clock(folder: str) -> None:
    """A node numbers its requests by its clock. One from an hour ahead runs only after the restart."""
    if not os.path.exists(FAKETIME):
        raise Skip("there is no libfaketime")
    with Cluster(os.path.join(folder, "numbers"), 4, flags=FLAGS) as cluster:
        cluster.start()
        open_ledger(cluster)
        witness, writer, *paused = cluster.nodes

        def restart_writer(**env: str) -> None:
            writer.kill9()
            writer.start(**env)
            wait_until(lambda: b"view" in status(writer), "the writer is a member again")
        restart_writer(**AHEAD)
        wait_until(lambda: status(witness)[b"waiting"] == 0, "earlier requests have run")
        for n in paused:
            n.pause()
        with writer.client() as client:
            client.must("SELECT", "ledger")
            client.send("SET", "late", "1")
            wait_until(lambda: status(witness)[b"waiting"], "another member has the request")
            restart_writer()
        for n in paused:
            n.resume()
        wait_until(lambda: says(witness, "GET", "late") == b"1", "the old request runs")
        executed = status(witness)[b"executed"]
        wait_until(lambda: status(writer)[b"executed"] >= executed, "the writer has run it too")
        told = says(writer, "SET", "next", "1")
        expect(told == "OK", f"the writer's next request: {told!r}")


def writers_are_named(folder: str) -> None:
    with Cluster(os.path.join(folder, "writers"), 4, flags=FLAGS, extra_ports=2) as cluster:
        cluster.start()
        id = open_ledger(cluster)
        members = cluster.nodes[:3]
        with Agent(cluster, id) as owner, Agent(cluster, id, place=1) as other:
            with Client("127.0.0.1", owner.port) as one, Client("127.0.0.1", other.port) as two:
                expect(two.call("SET", "k", "1") == "OK", "at first anybody may write")
                approved(cluster, members, "allow", "ledger", owner.writer)
                wait_until(lambda: name(two.call("SET", "other", "2")) == "NOPERM", "an agent without permission writes in vain")
                expect(other.writer in str(two.call("INCR", "k")), "and is told by which key")
                expect(two.call("GET", "k") == b"1", "but reads")
                expect(name(says(cluster.nodes[3], "SET", "k", "3")) == "NOPERM", "as do the clients of nodes")
                expect(one.call("INCR", "k") == 2, "who is named may write")
                ok, told = command(cluster, members[0], "deny", "ledger", owner.writer)
                expect(not ok and "no writer would remain" in told, f"somebody may always write: {told}")
                approved(cluster, members, "allow", "ledger", "anyone")
                wait_until(lambda: two.call("SET", "k", "4") == "OK", "anybody may again")


def limited_past(folder: str) -> None:
    """Members that keep five seconds: one is away for longer, and one comes with an empty disk."""
    with Cluster(os.path.join(folder, "past"), 4, flags=FLAGS) as cluster:
        cluster.start()
        id = open_ledger(cluster, None, "history=5s")
        a, b, c, d = cluster.nodes

        def write(until: Callable[[], bool], what: str) -> int:
            """Meanwhile time goes on, which only batches tell. While another member comes to lead nothing may be written for a moment."""
            count = None

            def is_over() -> bool:
                nonlocal count
                count = says(a, "INCR", "n")
                return isinstance(count, int) and until()
            wait_until(is_over, lambda: f"{what}: {count!r}")
            return count

        def number(node: Node, what: bytes) -> int:
            return wait_until(lambda: status(node), f"node {node.id} tells of itself")[what]
        write(lambda: all(number(n, b"kept-from") > 20 for n in (a, b)), "the past goes")
        told = [str(says(n, "Q.PROOF", "n", "AT", 5)) for n in (a, b)]
        expect(all(t.startswith("NOHISTORY this ledger keeps its history from batch") for t in told), f"what is not kept is named: {told}")
        at = number(a, b"stable")
        wait_until(lambda: number(b, b"stable") >= at, "another member has that checkpoint, too")
        told = [verify(folder, id, says(n, "Q.PROOF", "n", "AT", at)) for n in (a, b)]
        expect(all('"n" = ' in t for t in told), f"what is kept is proven: {told}")
        batch = number(d, b"executed")
        d.kill9()
        write(lambda: all(number(n, b"kept-from") > batch + 5 for n in (a, b, c)), "what the one that is away lacks goes, too")
        d.start()
        wait_until(lambda: "fetching the state from node" in d.log_since_start(), "another one tells it the state")
        wait_until(lambda: status(d).get(b"has-begun") == 1, "it is a member again")
        c.kill9()
        count = write(lambda: True, "three of four go on, and it is one of them")
        expect(says(d, "GET", "n") == str(count).encode(), "with the same state")
        c.wipe()
        c.start()
        replace(cluster, [a, b, d], 3, 3)
        b.kill9()
        count = write(lambda: True, "and so is one that comes with an empty disk")
        expect(says(c, "GET", "n") == str(count).encode(), "which has all, too")


def fill(folder: str) -> str:
    """All space but the last crumbs."""
    path = os.path.join(folder, "ballast")
    with open(path, "wb", buffering=0) as file:
        for size in (1 << 20, 1 << 16, 1 << 12):
            try:
                while file.write(b"\0" * size) == size:
                    pass
            except OSError:
                continue
    return path


SMALL = ["--memory", "64MB", "--value-max", "256KB", "--wal-segment", "4MB", "--checkpoint-dirty", "1MB"]


def full_disk(folder: str) -> None:
    if WHY_NOT:
        raise Skip(WHY_NOT)
    with Cluster(os.path.join(folder, "full"), 4, flags=[*SMALL, *LONG_REQUEST_TIMEOUT]) as cluster:
        a, b, c, d = cluster.nodes
        os.makedirs(d.dir)
        mount_tmpfs(d.dir, "192m")
        cluster.start()
        open_ledger(cluster)
        expect(says(a, "SET", "before", "there") == "OK", "written")
        ballast = fill(d.dir)
        value, count = "v" * 100_000, 0

        def is_full() -> bool:
            nonlocal count
            count += 1
            expect(says((a, b, c)[count % 3], "SET", f"k{count}", value) == "OK", "the other three go on")
            return d.metric("disk_full") == 1 and status(d).get(b"has-begun") != 1
        wait_until(is_full, "it has no room for batches", every=0)
        told = [says(n, "SET", f"on:{n.id}", value) for n in cluster.nodes]
        expect(told == ["OK"] * 4, f"clients of all nodes write on: {told}")
        d.kill9()
        d.start()
        # Members keep no answer that long: it is lost if the request reaches one of them alone at first. So each try waits longer.
        seconds = itertools.count(2)
        wait_until(lambda: says(d, "GET", f"on:{d.id}", timeout=next(seconds)) == value.encode(), "started with a full disk it asks the others for its clients")
        os.unlink(ballast)
        wait_until(lambda: says(d, "GET", f"on:{c.id}", timeout=next(seconds)) == value.encode(), "it has caught up")
        a.kill9()
        wait_until(lambda: says(b, "SET", "after", "1") == "OK", "and counts again")


def submit(node: Node, client: Client, *words: str) -> None:
    """Send a command that cannot be answered yet, and return when the node has handled it."""
    client.send_bytes(encode("PING") + encode(*words))
    expect(client.receive() == "PONG", "the node has read the command")
    expect(says(node, "PING") == "PONG", "the node has finished that iteration of its event loop")


def paused(folder: str) -> None:
    """A member that left the view of the others, as it had not heard of them, would be missing when another one is killed."""
    with Cluster(os.path.join(folder, "paused"), 4, flags=FLAGS, extra_ports=1) as cluster:
        cluster.start()
        *others, d = cluster.nodes

        def stays(what: str) -> None:
            d.resume()
            count = says(d, "INCR", "back")  # it has judged all that waited by then
            expect(isinstance(count, int), f"it serves again: {what}: {count!r}")

            def views() -> list:
                return [(told.get(b"view"), told.get(b"has-begun")) for told in map(status, cluster.nodes)]
            wait_until(lambda: len(set(views())) == 1, lambda: f"it is one of them still: {what}: {views()}")
        with Agent(cluster, open_ledger(cluster)) as agent:
            counting = Counting(agent)
            for _ in range(2):
                counting.goes_on("meanwhile")
                d.pause()
                time.sleep(3)
                stays("others have written")
            counting.stop()
        with d.client() as client:
            client.must("SELECT", "ledger")
            for n in others:
                n.pause()
            submit(d, client, "INCR", "n")
            d.pause()
            for n in others:
                n.resume()
            time.sleep(3)
            stays("its own request has run without it")


def too_few(folder: str) -> None:
    with Cluster(os.path.join(folder, "few"), 4, flags=HASTY) as cluster:
        cluster.start()
        open_ledger(cluster)
        for n in cluster.nodes[2:]:
            n.kill9()
        clients = [cluster.nodes[0].client() for _ in range(300)]
        for client in clients:
            client.must("SELECT", "ledger")
        began = time.monotonic()
        for client in clients:
            client.send("SET", "k", "1")
        told = {name(client.receive()) for client in clients}
        aim(time.monotonic() - began, 5, "time until 300 clients of a ledger without a quorum have their errors")
        expect(told <= {"UNKNOWN", "NOQUORUM"}, f"all hear that it is not known whether it was done: {told}")


def forgotten(folder: str) -> None:
    with Cluster(os.path.join(folder, "forgotten"), 4, flags=FLAGS) as cluster:
        cluster.start()
        open_ledger(cluster)
        cluster.quorate("ks", "drop", "ledger", "--yes")
        for n in cluster.nodes:
            wait_until(lambda n=n: "quorate ledger forget" in n.log(), f"node {n.id} keeps its rows")
            part = n.log().rpartition("quorate ledger forget ")[2].split()[0]
            done = run_limited([cluster.binary, "ledger", "forget", part, "--node", f"127.0.0.1:{n.admin_port}"])
            expect(done.returncode == 0, f"node {n.id} forgets them: {done.stderr}")
        for n in cluster.nodes:
            wait_until(lambda n=n: f"partition {part}: replica {n.id} is no longer a member and is deleted" in n.log(), f"node {n.id} deletes them")
        for n in cluster.nodes:  # these writes follow what the deleted replicas have sent to each other
            with n.client() as client:
                client.must("SET", "after", n.id)
        expect([n.alive() for n in cluster.nodes] == [True] * 4, "all nodes live")


def fill_up(cluster: Cluster) -> str:
    """The disk of the last node, until its replica has no room for batches."""
    first, full = cluster.nodes[0], cluster.nodes[-1]
    ballast = fill(full.dir)

    def is_full() -> bool:
        expect(says(first, "SET", "k", "v" * 100_000) == "OK", "the others go on")
        return full.metric("disk_full") == 1 and status(full).get(b"has-begun") != 1
    wait_until(is_full, "it has no room for batches", every=0)
    return ballast


def asked_beside_full_disk(folder: str) -> None:
    """A client asks when only its own node is there, whose disk is full: there is space before the others are back."""
    if WHY_NOT:
        raise Skip(WHY_NOT)
    with Cluster(os.path.join(folder, "asked"), 4, flags=[*SMALL, *LONG_REQUEST_TIMEOUT]) as cluster:
        *others, d = cluster.nodes
        os.makedirs(d.dir)
        mount_tmpfs(d.dir, "192m")
        cluster.start()
        open_ledger(cluster)
        ballast = fill_up(cluster)
        for n in others:
            n.kill9()
        with d.client() as client:
            client.must("SELECT", "ledger")
            submit(d, client, "INCR", "n")
            os.unlink(ballast)
            wait_until(lambda: b"has-begun" in status(d), "it may be a member again")
            for n in others:
                n.start()
            expect(client.receive() == 1, "its client is answered")


def changes_beside_full_disk(folder: str) -> None:
    """Its own key is a writer's, and the members agree on something new: it cannot write that down, and its clients do not notice."""
    if WHY_NOT:
        raise Skip(WHY_NOT)
    with Cluster(os.path.join(folder, "changes"), 4, flags=[*SMALL, *LONG_REQUEST_TIMEOUT]) as cluster:
        a, b, c, d = cluster.nodes
        os.makedirs(d.dir)
        mount_tmpfs(d.dir, "192m")
        cluster.start()
        open_ledger(cluster)
        for n in (a, d):
            approved(cluster, [a, b, c], "allow", "ledger", status(n)[b"key-of-this-node"].decode())
            wait_until(lambda n=n: status(n)[b"key-of-this-node"] in status(a)[b"writers"], f"node {n.id} may write")
        fill_up(cluster)
        expect(says(d, "SET", "k", "1") == "OK", "it may write still")
        approved(cluster, [a, b, c], "keep", "ledger", "30d")
        wait_until(lambda: status(a)[b"history"] != b"all", "the members have another word")
        expect(says(d, "SET", "k", "2") == "OK", "it asks those who are members now")


CASES = [
    ("members that keep little of the past: what is not kept is named, and who lacks it takes the state over", limited_past),
    ("an agent without permission writes in vain", writers_are_named),
    ("clients of an agent get their own answers, however many they are", many_clients),
    ("an agent waits for the long answer of slow members", slow_long_answer),
    ("members keep a long answer for an agent that asks after the request has run", long_answer_asked_late),
    ("all clocks were an hour ahead: ledgers and agents go on", clocks_were_ahead),
    ("a node writes again after a late request from its wrong clock", request_outlives_a_wrong_clock),
    ("nodes are restarted one by one, and clients of an agent do not notice", one_by_one),
    ("two members lose their disks one after the other: agents and proofs follow their successors", members_change),
    ("a member is paused for some seconds, and goes on with the others", paused),
    ("too few members are left: all clients hear so, however many they are", too_few),
    ("a ledger that was dropped is forgotten, and the nodes live", forgotten),
    ("a member's disk is full: its clients do not notice, and it catches up", full_disk),
    ("a member's disk was full: what its clients asked before is answered", asked_beside_full_disk),
    ("a member's disk is full while the members change: its clients do not notice", changes_beside_full_disk),
]

if __name__ == "__main__":
    WHY_NOT = in_namespaces("mount")
    run_cases("upkeep", CASES)
