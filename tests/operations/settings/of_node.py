"""Effects of the flags of `quorate start` on storage, limits, timing and the log."""
import contextlib
import os
import select
import time
from pathlib import Path

from effects import Rig, error_name, shows
from lib.cluster import Cluster, Node
from lib.report import Skip, expect, wait_until
from lib.resp import Client

FAKETIME = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
MIB = 1 << 20


def write(client: Client, kib: int) -> None:
    for i in range(kib // 32):
        wait_until(lambda i=i: client.call("SET", f"key:{i}", "x" * 32768) == "OK", "a write")


def open_files(node: Node) -> list[tuple[str, int]]:
    """The target and the open flags of each descriptor."""
    files = []
    for link in Path(f"/proc/{node.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # closed meanwhile
            info = Path(f"/proc/{node.pid}/fdinfo/{link.name}").read_text().split()
            files.append((os.readlink(link), int(info[info.index("flags:") + 1], 8)))
    return files


@shows("--io")
def a_thread_replaces_io_uring(rig: Rig) -> None:
    def rings(node: Node) -> int:
        return sum("io_uring" in target for target, _ in open_files(node))

    if "disk=io_uring" not in rig.plain.log():
        raise Skip("io_uring is not allowed here")
    expect(rings(rig.node("--io", "thread")) < rings(rig.plain), "the node has an io_uring")


@shows("--direct")
def the_log_is_opened_without_o_direct(rig: Rig) -> None:
    def is_direct(node: Node) -> bool:
        return any("/wal/" in target and flags & os.O_DIRECT for target, flags in open_files(node))

    if "O_DIRECT" not in rig.plain.log():
        raise Skip("the file system refuses O_DIRECT")
    expect(is_direct(rig.plain), "the log is buffered by default")
    expect(not is_direct(rig.node("--direct", "off")), "the log bypasses the page cache")


@shows("--wal-segment")
def log_files_have_that_size(rig: Rig) -> None:
    for mib in 2, 4:
        node = rig.node("--wal-segment", f"{mib}MB")
        size = min(Path(node.dir).glob("wal/*/0*")).stat().st_size
        expect(size == mib * MIB, f"a log file of {mib}MB has {size} bytes")


@shows("--checkpoint-dirty")
def changes_of_that_size_are_checkpointed(rig: Rig) -> None:
    control, node = (rig.node("--checkpoint-every", "1h", *flags)
                     for flags in ((), ("--checkpoint-dirty", "64KB")))
    for each in control, node:
        write(rig.client(each), 512)
    wait_until(lambda: node.metric("store_checkpoint_bytes_total") > MIB / 4, "a checkpoint")
    expect(control.metric("store_checkpoint_bytes_total") < MIB / 4, "a checkpoint by default")


@shows("--checkpoint-every")
def small_changes_are_checkpointed(rig: Rig) -> None:
    control, node = (rig.node("--checkpoint-every", every) for every in ("1h", "100ms"))
    clients = [rig.client(each) for each in (control, node)]

    def checkpoints_after_a_write() -> float:
        for client in clients:
            client.must("INCR", "counter")
        return node.metric("checkpoints_total") - control.metric("checkpoints_total")

    wait_until(lambda: checkpoints_after_a_write() >= 8, "eight more checkpoints", every=0.1)


@shows("--log-keep")
def a_follower_that_is_further_behind_needs_a_snapshot(rig: Rig) -> None:
    def snapshots_after_absence(is_cut: bool, *flags: str) -> float:
        cluster = rig.cluster(3, "--election-timeout", "1s", *flags)
        cluster.start()
        cluster.make_whole()
        *others, absent = cluster.nodes
        absent.terminate()
        write(rig.client(others[0]), 1536)
        if is_cut:
            wait_until(lambda: all(n.metric("raft_tail_bytes") < MIB for n in others),
                       "the log is compacted")
        cluster.make_whole()
        snapshots = absent.metric("snapshots_installed_total")
        cluster.kill_all()
        return snapshots

    expect(snapshots_after_absence(False) == 0, "a snapshot by default")
    expect(snapshots_after_absence(True, "--log-keep", "1MB") > 0, "no snapshot")


@shows("--value-max")
def a_larger_value_is_refused(rig: Rig) -> None:
    value = "x" * (64 * 1024 + 1)
    rig.client(rig.plain).must("SET", "large", value)
    reply = rig.client(rig.node("--value-max", "64KB")).call("SET", "large", value)
    expect(error_name(reply) == "TOOBIG", f"a larger value answers {reply!r}")


@shows("--clients-max")
def one_more_client_is_refused(rig: Rig) -> None:
    node = rig.node("--clients-max", "2")
    for each in rig.plain, rig.plain, rig.plain, node, node:
        rig.client(each).must("PING")
    reply = rig.client(node).receive()
    expect("max number of clients" in str(reply), f"the third client gets {reply!r}")


@shows("--reactors")
def connections_spread_over_that_many_threads(rig: Rig) -> None:
    node = rig.node("--reactors", "3", "--restless", "1000000")
    for _ in range(6):
        rig.client(node).must("PING")
    wait_until(lambda: any(r["connections"] for r in node.ask("/v1/local")["reactors"][1:]),
               "another thread has a connection")
    expect(len(node.ask("/v1/local")["reactors"]) == 3, "there are not three reactors")
    expect("reactors" not in rig.plain.ask("/v1/local"), "a small node has several by default")


@shows("--spread-groups")
def replicas_move_to_another_thread(rig: Rig) -> None:
    """The hidden flag --restless moves whatever may move, without regard to load."""
    control, node = (rig.node("--reactors", "2", "--restless", "1000000", *flags)
                     for flags in ((), ("--spread-groups", "on")))
    clients = {each: rig.client(each) for each in (control, node)}

    def has_moved() -> bool:
        moved = {}
        for each, client in clients.items():
            client.must("INCR", "counter")
            moved[each] = each.metric('reactor_replicas{reactor="1"}')
        expect(not moved[control], "a replica has moved by default")
        return moved[node] > 0

    wait_until(has_moved, "a replica runs on the second thread", every=0.1)


@shows("--request-timeout")
def a_request_waits_that_long_for_a_quorum(rig: Rig) -> None:
    long, short = (rig.cluster(2, "--request-timeout", limit) for limit in ("60s", "2s"))
    for cluster in long, short:
        cluster.start()
    waiting, failing = (rig.client(cluster.node(1)) for cluster in (long, short))
    for cluster in long, short:
        cluster.node(2).pause()
    waiting.send("SET", "key", "value")
    reply = failing.call("SET", "key", "value")
    expect(error_name(reply) in ("NOQUORUM", "UNKNOWN"), f"the short request answers {reply!r}")
    expect(not select.select([waiting.socket], [], [], 0)[0], "the long request has ended too")
    long.node(2).resume()
    reply = waiting.receive()
    expect(reply == "OK", f"with the quorum back, the long request answers {reply!r}")


@shows("--entry-time")
def an_endless_script_is_ended_without_effect(rig: Rig) -> None:
    """With the default of 60 s the request's deadline would come first."""
    client = rig.client(rig.node("--entry-time", "1s", "--request-timeout", "55s"))
    reply = client.call("EVAL", "redis.call('SET', KEYS[1], 1) while true do end", 1, "key")
    expect("limit=command.time" in str(reply), f"the script answers {reply!r}")
    expect(client.must("EXISTS", "key") == 0, "the script's write has stayed")


@shows("--election-timeout")
def nobody_stands_for_election_earlier(rig: Rig) -> None:
    def start_and_replace_leader(cluster: Cluster) -> None:
        cluster.start().kill9()
        cluster.leader()

    slow, began = rig.cluster(2, "--election-timeout", "60s"), time.monotonic()
    for node in slow.nodes:
        node.start()
    wait_until(lambda: all(node.view() for node in slow.nodes), "the slow nodes run")
    start_and_replace_leader(rig.cluster(3))
    expect(not slow.leader_now() or time.monotonic() - began >= 60, "an early election")


@shows("--heartbeat")
def a_node_with_a_shorter_interval_sends_more(rig: Rig) -> None:
    often, rarely = (rig.cluster(2, "--election-timeout", "1s", "--heartbeat", every)
                     for every in ("10ms", "300ms"))
    for node in rarely.nodes + often.nodes:
        node.start()
    rarely.wait_ready()
    often.wait_ready()

    def pings(cluster: Cluster) -> float:
        return sum(node.metric("support_pings_total") for node in cluster.nodes)

    wait_until(lambda: pings(often) > 2 * pings(rarely) + 50,
               lambda: f"{pings(often)} heartbeats against {pings(rarely)}", every=0.2)


@shows("--max-offset")
def a_clock_that_is_further_off_is_wrong(rig: Rig) -> None:
    if not FAKETIME:
        raise Skip("libfaketime is not installed")

    for flags, is_wrong in ((), True), (("--max-offset", "1h"), False):
        cluster = rig.cluster(3, *flags)
        ahead = cluster.node(3)
        ahead.env = {"LD_PRELOAD": str(FAKETIME), "FAKETIME": "+600",
                     "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        cluster.start()

        def is_judged(node: Node = ahead, wanted: bool = is_wrong) -> bool:
            local = node.ask("/v1/local")
            return local["clock-ahead-ms"] > 500_000 and local["clock-wrong"] == wanted

        wait_until(is_judged, f"{flags}: ten minutes ahead, clock-wrong is {is_wrong}", every=0.1)
        cluster.kill_all()


@shows("--log-level")
def less_important_lines_are_left_out(rig: Rig) -> None:
    expect(" info " in rig.plain.log(), "there is no info line by default")
    log = rig.node("--log-level", "warn").log()
    expect(" info " not in log, f"the log has info lines: {log}")


@shows("--debug-commands")
def debug_is_allowed(rig: Rig) -> None:
    expect(error_name(rig.client(rig.plain).call("DEBUG", "SLEEP", 0)), "allowed by default")
    rig.client(rig.node("--debug-commands", "on")).must("DEBUG", "SLEEP", 0)
