#!/usr/bin/env python3
"""Real nodes with many partitions, slow disks and parked sagas.
Ends with `N passed, N failed, N skipped`."""
import json
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import hung_log
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, Node
from lib.kafka_wire import Error
from lib.report import expect, run_cases, wait_until
from slow_disks import SlowDisks

MIB = 1 << 20


def local(node: Node) -> dict:
    return wait_until(lambda: node.ask("/v1/local"), f"node {node.id} tells of itself")


def tails_share_a_budget(folder: str) -> None:
    """With a dead follower no entry is on all members, so only the budget cuts the logs."""
    flags = ["--memory", "96MB", "--value-max", "1MB", *LONG_REQUEST_TIMEOUT]
    with Cluster(os.path.join(folder, "tails"), flags=flags) as cluster:
        cluster.start()
        cluster.make_keyspace("wide", "partitions=hash:40")
        writer, other, dead = cluster.nodes
        dead.kill9()
        budget, value = 96 * MIB // 6, "x" * 16000
        with writer.client() as client:
            client.must("SELECT", "wide")
            for turn in range(24):  # 96 MB
                replies = client.pipeline([("SET", f"k{i}", f"{turn}{value}") for i in range(250)])
                expect(replies == ["OK"] * 250, f"writes succeed: {set(map(str, replies))}")
                for node in (writer, other):
                    used = local(node)["memory-used"]  # logs, and 4 MB of rows
                    expect(used <= 4 * budget, f"node {node.id} keeps {used / MIB:.0f} MiB")
        cluster.start()
        with dead.client() as client:
            wait_until(lambda: client.call("SELECT", "wide") == "OK", "the third node is back")
            last = f"23{value}".encode()
            for i in range(0, 250, 10):
                wait_until(lambda i=i: client.call("AT", "local", "GET", f"k{i}") == last,
                           "it catches up")


def led_by(node: Node) -> list[int]:
    return [group["id"] for group in local(node)["groups"] if group["leads"]]


def slow_leader_hands_over(folder: str) -> None:
    with SlowDisks(os.path.join(folder, "one")) as cluster:
        cluster.start()
        cluster.make_keyspace("wide", "partitions=hash:9")
        slow = cluster.leader()
        cluster.delay(slow, 400)
        wait_until(lambda: cluster.write() or not led_by(slow),
                   lambda: f"node {slow.id} gives up groups {led_by(slow)}")
        expect(slow.metric("disk_slow") == 1, "its metric says why")
        cluster.delay(slow, 0)
        wait_until(lambda: slow.metric("disk_slow") == 0, "the disk is well again", every=0.5)
        wait_until(lambda: led_by(slow), "and the node gets leaders again")


def slow_disks_move_nothing(folder: str) -> None:
    with SlowDisks(os.path.join(folder, "all")) as cluster:
        def write_after(pause: float) -> None:
            """Writes that overlap put the disks out of step."""
            time.sleep(pause)
            cluster.write()

        cluster.start()
        for ms in (400, 900):  # below and above the longest election timeout
            for node in cluster.nodes:
                cluster.delay(node, ms + 50 * (node.id - 2))
            wait_until(lambda: cluster.write() or all(n.metric("disk_slow") for n in cluster.nodes),
                       "all disks are slow")
            term = cluster.leader().own_row()["term"]
            with ThreadPoolExecutor(6) as pool:
                list(pool.map(write_after, [0.07 * (i % 5) for i in range(40)]))
            moves = cluster.leader().own_row()["term"] - term
            # A busy machine may cause one election.
            expect(moves <= 1, f"leadership moved {moves} times with writes of {ms} ms")


def long_request_outlasts_one_timeout(folder: str) -> None:
    """The broker works on 32 groups at a time, so this request needs 40 flushes in turn."""
    def delete(count: int) -> set[int]:
        reply = cluster.call("DeleteGroups", 2, groups_names=[f"g{i}" for i in range(count)])
        return {result.error_code for result in reply.results}

    with SlowDisks(os.path.join(folder, "long"), nodes=1) as cluster:
        cluster.start()
        wait_until(lambda: delete(1) == {Error.GROUP_ID_NOT_FOUND}, "the coordinator exists")
        cluster.delay(cluster.node(1), 200)
        errors = delete(40 * 32)
        expect(errors == {Error.GROUP_ID_NOT_FOUND}, f"the errors are {errors}")


def parked_saga_is_shown(folder: str) -> None:
    with Cluster(os.path.join(folder, "sagas"), nodes=1, flags=LONG_REQUEST_TIMEOUT) as cluster:
        cluster.start()
        node, path = cluster.node(1), os.path.join(folder, "saga.json")
        unanswered = {"name": "pay", "do": "pay", "undo": "refund",
                      "retries": 0, "undo_retries": 0, "limit_ms": 10}
        with open(path, "w", encoding="utf-8") as file:
            json.dump({"steps": [unanswered]}, file)
        cluster.quorate("saga", "define", "order", path)
        expect(node.metric("sagas_parked") == 0, "none is parked yet")
        cluster.quorate("saga", "start", "order", "{}", "id=first")
        wait_until(lambda: node.metric("sagas_parked") == 1, "the metric counts it")
        expect("1 parked saga" in cluster.quorate("status"), cluster.quorate("status"))
        node.kill9()
        cluster.start()
        wait_until(lambda: node.metric("sagas_parked") == 1, "also after a restart")
        cluster.quorate("saga", "retry", "first", "settled=yes")
        wait_until(lambda: node.metric("sagas_parked") == 0, "until it is settled")
        expect("parked" not in cluster.quorate("status"), cluster.quorate("status"))


if __name__ == "__main__":
    run_cases("limits", [
        ("the log tails of many partitions share one budget", tails_share_a_budget),
        ("a leader with a slow disk hands over until the disk is well", slow_leader_hands_over),
        ("leadership stays where it is when all disks are slow", slow_disks_move_nothing),
        ("DeleteGroups reaches each of many groups on a slow disk",
         long_request_outlasts_one_timeout),
        *hung_log.CASES,
        ("a parked saga shows in metrics and status", parked_saga_is_shown),
    ])
