"""Nodes that are down, lost, cut off or busy."""
import contextlib
import shutil
import socket
from pathlib import Path

from lib import ledger
from lib.backup_agent import running_agent
from lib.background import in_threads
from lib.namespaces import must
from lib.patience import administer
from lib.proxy import Proxies, isolate
from lib.recover import command, recover
from lib.remedies import follows, start_with
from lib.report import expect, wait_until
from lib.single import request

RUN = "0123456789abcdef"


@follows("NODE_SILENT", "WHY_NODE_DOWN", "WHY_NODE_HANGS", nodes=3)
def stopped_node(site):
    site.node(3).kill9()
    site.warning("NODE_SILENT")
    site.node(int(site.diagnosis("WHY_NODE_DOWN")[1])).start()
    site.wait_ready()
    site.node(2).pause()
    site.node(int(site.diagnosis("WHY_NODE_HANGS")[1])).resume()


@follows("WHY_NODE_DOWN", "REPLICA_ON_REMOVED_NODE")
def lost_founder(site):
    founder = site.node(1)
    site.join()
    site.join()
    site.await_replicas(3)
    founder.kill9()
    founder.wipe()
    advice = site.diagnosis("WHY_NODE_DOWN")
    site.obey(advice)
    site.consult(site.warning("REPLICA_ON_REMOVED_NODE"), "join a node")
    start_with(founder, "--join", advice[4])
    site.await_replicas(3)


@follows("WHY_NODES_DOWN", "MAJORITY_SILENT", "REPLICAS_SILENT", "WHY_FEW_REPLICAS", nodes=3)
def majority_down(site):
    site.add_keyspace("carts", "consistency=eventual", "partitions=hash:1")
    site.await_reply("OK", "SET", "k", "v", keyspace="carts")
    site.node(2).kill9()
    site.node(3).kill9()
    site.node(3).wipe()
    site.warning("MAJORITY_SILENT")
    site.warning("REPLICAS_SILENT")
    few = site.diagnosis("WHY_FEW_REPLICAS", "carts")
    site.await_reply("OK", "AT", f"w={few[1]}", "SET", "k", "alone", keyspace="carts")
    site.await_reply(b"alone", "AT", f"r={few[2]}", "GET", "k", keyspace="carts")
    advice = site.diagnosis("WHY_NODES_DOWN")
    site.node(2).start()
    site.obey(few)
    site.obey(advice, ID=3)
    start_with(site.node(3), "--join", advice[2])
    site.await_replicas(3)


@follows("MAJORITY_LOST", "WHY_MAJORITY_LOST", nodes=3)
def majority_of_disks_lost(site):
    site.quorate("backup", f"{site.dir}/backup")
    for node in site.nodes[1:]:
        node.kill9()
        node.wipe()
    site.consult(site.diagnosis("WHY_MAJORITY_LOST"), "quorate restore DIR")
    for node in site.nodes[1:]:
        node.start()
    site.warning("MAJORITY_LOST")
    site.await_reply(b"alive", "AT", "local", "GET", "canary")
    site.kill_all()
    for node in site.nodes:
        node.wipe()
    site.start()
    site.quorate("restore", f"{site.dir}/backup")


@follows("MAJORITY_SILENT", "RECOVERY_UNFINISHED", "NODE_FENCED", nodes=3)
def continuing_from_a_survivor(site):
    survivor, returning, other = site.nodes
    site.wait_caught_up(survivor)
    returning.kill9()
    other.kill9()
    site.consult(site.warning("MAJORITY_SILENT"), "quorate recover apply")
    survivor.kill9()
    obstacle = Path(survivor.dir, "wal/r0/obstacle")
    obstacle.mkdir()
    command(survivor, "apply", "--accept-loss", status=1)
    obstacle.rmdir()
    site.refusal("RECOVERY_UNFINISHED", survivor)
    recover([survivor])
    site.refusal("NODE_FENCED", returning)
    Path(returning.dir).rename(f"{returning.dir}.old")
    returning.joins = True
    returning.start()


@follows("GROUP_UNCOVERED", "PARTITION_QUARANTINED", "NODE_FENCED")
def survivor_with_an_old_map(site):
    administer(site, "rebalance", "pause")
    survivor = site.join()
    wait_until(lambda: "joining" not in site.output("node", "list"), "the node is up")
    saved = Path(survivor.dir, "map")
    old_map = wait_until(lambda: saved.exists() and saved.read_bytes(), "a saved map")
    site.make_keyspace("late", "partitions=hash:1", "replicas=2", "--accept-risk")
    site.await_reply("OK", "SET", "a", 1, keyspace="late")
    site.kill_all()
    saved.write_bytes(old_map)
    recover([survivor])
    site.consult(site.warning("GROUP_UNCOVERED"), "--empty-lost")
    status = site.output("status")
    for advice in "start their nodes", "bring a node back", "until the rebuild":
        expect(advice not in status, status)
    site.obey(site.warning("PARTITION_QUARANTINED"))
    site.cured("PARTITION_QUARANTINED")
    site.refusal("NODE_FENCED", start_with(site.node(1)))
    recover(site.nodes)
    site.wait_ready()
    site.obey(site.warning("PARTITION_QUARANTINED"))


@follows("NODE_RESYNCING", "WHY_NODE_BEHIND", nodes=3, extra_ports=6, is_started=False)
def resyncing_node(site):
    with contextlib.closing(proxies_for(site)) as network:
        site.begin()
        site.node(3).kill9()
        shutil.rmtree(f"{site.node(3).dir}/wal")
        for pair, proxy in network.pairs.items():
            proxy.delay = 0.4 if 3 in pair else 0
        site.node(3).start()
        site.consult(site.diagnosis("WHY_NODE_BEHIND"), "LAG")
        site.warning("NODE_RESYNCING")
        site.cured("NODE_RESYNCING")
        connect_directly(site)


def proxies_for(site):
    for node in site.nodes:
        node.flags = []  # the proxies take the ports of the listeners
    return Proxies(site)


def connect_directly(site):
    site.stop_all()
    for node in site.nodes:
        del node.peers
    site.start()


@follows("WHY_NETWORK_CUT", "WHY_NO_LEADER", nodes=3, is_started=False)
def cut_network(site):
    with contextlib.closing(proxies_for(site)) as network:
        site.begin()
        port = str(site.node(1).peer_port)
        wait_until(lambda: port in site.output("node", "list"),
                   "the map has the address of node 1 in place of its proxy's")
        isolate(network, site.node(1), site.nodes[1:])
        isolate(network, site.node(2), site.nodes[2:])
        site.diagnosis("WHY_NETWORK_CUT")
        site.consult(site.diagnosis("WHY_NO_LEADER"), port)
        network.heal()
        site.await_service()
        site.cured("WHY_NETWORK_CUT")
        connect_directly(site)


@follows("GROUP_NEEDS_RECOVER", "WHY_NEEDS_RECOVER", nodes=3)
def crash_with_writes_in_memory(site):
    site.add_keyspace("fast", "durability=memory", "partitions=hash:1")
    site.await_reply("OK", "SET", "k", "v", keyspace="fast")
    for node in site.nodes:
        site.await_reply(b"v", "AT", "local", "GET", "k", keyspace="fast", at=node)
    site.kill_all()
    for node in site.nodes:
        node.start()
    advice = site.warning("GROUP_NEEDS_RECOVER")
    expect(site.command_in(site.diagnosis("WHY_NEEDS_RECOVER", "fast")) == site.command_in(advice),
           "the two commands differ")
    site.obey(advice)
    site.await_reply("OK", "SET", "k", "v", keyspace="fast")


@follows("NODE_REFUSED", nodes=3)
def other_value_limit(site):
    node = site.node(3)
    node.terminate()
    node.flags += ["--value-max", "1MB"]
    node.start()
    site.warning("NODE_REFUSED")
    del node.flags[-2:]
    site.restart(node)


@follows("NODE_JOINING")
def unfinished_join(site):
    with socket.create_server(("127.0.0.1", (node := site.add_node()).peer_port)):
        node.start().wait_dead()
    site.obey(site.warning("NODE_JOINING"))
    with socket.create_server(("127.0.0.1", (node := site.add_node()).peer_port)):
        node.start().wait_dead()
    site.warning("NODE_JOINING")
    node.start()


@follows("NODE_HAS_HINTS", nodes=4)
def hinted_writes(site):
    site.add_keyspace("carts", "consistency=eventual", "partitions=hash:1", "sloppy=on", "write=3")
    site.await_reply("OK", "SET", "k", "old", keyspace="carts")
    group, = (g for g in site.ask("/v1/groups")["groups"] if g["keyspace"] == "carts")
    absent = site.node(max(member["node"] for member in group["members"]))
    absent.kill9()
    site.await_reply("OK", "SET", "k", "new", keyspace="carts")
    site.warning("NODE_HAS_HINTS")
    absent.start()
    site.await_reply(b"new", "AT", "local", "GET", "k", keyspace="carts", at=absent)


@follows("LEDGER_OUTSIDER", "WHY_LEDGER_OUTSIDER", nodes=4)
def ledger_member_with_a_new_disk(site):
    ledger.open_ledger(site)
    site.node(4).kill9()
    site.node(4).wipe()
    site.node(4).start()
    outsider = int(site.warning("LEDGER_OUTSIDER")[3])
    site.diagnosis("WHY_LEDGER_OUTSIDER", "ledger")
    ledger.replace(site, site.nodes[:3], outsider, outsider)


@follows("LEDGER_STOPPED", nodes=4)
def ledger_after_a_recovery(site):
    ledger.open_ledger(site)
    site.await_reply("OK", "SET", "a", 1, keyspace="ledger")
    site.must("Q.PROOF", "a", keyspace="ledger")  # waits for a signed checkpoint
    recover(site.nodes[:3])
    site.wait_ready()
    site.diagnosis("LEDGER_STOPPED", "ledger")
    site.consult(site.warning("LEDGER_STOPPED"), "--skip-damaged")
    site.output("backup", f"{site.dir}/backup", "--include", "ledger", "--skip-damaged")
    site.quorate("restore", f"{site.dir}/backup", "ledger", "--as", "copy")
    site.await_reply(b"1", "GET", "a", keyspace="copy")
    site.quorate("ks", "drop", "ledger", "--yes")


@follows("UDP_BLOCKED", nodes=2, is_started=False)
def blocked_udp(site):
    with socket.socket(type=socket.SOCK_DGRAM) as blocker:
        blocker.bind(("127.0.0.1", site.node(1).peer_port))
        site.begin()
        site.warning("UDP_BLOCKED")
    site.restart(site.node(1))


@follows("REBALANCE_PAUSED")
def paused_rebalancing(site):
    administer(site, "rebalance", "pause")
    site.obey(site.warning("REBALANCE_PAUSED"))


@follows("RESTORE_INCOMPLETE", "RESTORE_PAUSED")
def interrupted_restore(site):
    site.quorate("backup", f"{site.dir}/monday")
    request(site.node(1), "POST", "/v1/keyspaces/default/restore-state?state=guarded")
    site.warning("RESTORE_INCOMPLETE")
    site.quorate("restore", f"{site.dir}/monday", "--replace")
    site.obey(site.warning("RESTORE_PAUSED"))


@follows("DROP_UNSET")
def encrypted_backups_without_a_choice(site):
    master = Path(site.dir, "backup.master")
    master.touch(0o600)
    master.write_text("ab" * 32)
    keys = ["--master-key-file", str(master), "--keys", f"{site.dir}/backup.keys"]
    site.quorate("backup", f"{site.dir}/monday", *keys)
    site.obey(site.warning("DROP_UNSET"))


@follows("SCHEDULE_WITHOUT_AGENT")
def schedule_without_agent(site):
    site.quorate("settings", "drop=keep")
    site.quorate("schedule", "set", "main", f"to={site.dir}", "every=1h", "keep=1d")
    words = site.command_in(site.warning("SCHEDULE_WITHOUT_AGENT"), 0)
    with running_agent(site, *words[2:]):
        wait_until(lambda: "last complete backup" in site.output("status"), "a backup")


@follows("CHAOS_RUN", "CHAOS_FAULT", "DISK_SLOW", nodes=3, flags=["--allow-chaos", "on"])
def chaos_with_a_slow_disk(site):
    def inject():
        request(site.node(3), "POST", f"/v1/chaos/fault?run={RUN}&kind=slow-disk&nodes=3"
                                      "&for-ms=30000&amount-ms=500")
        site.redis("INCR", "n")
    site.warning("CHAOS_RUN", lambda: request(site.node(3), "POST", f"/v1/chaos?run={RUN}&begin=1"))
    site.warning("DISK_SLOW", inject)
    site.obey(site.warning("CHAOS_FAULT", inject))
    expect("chaos run" not in site.output("status"), "the run goes on")


@follows("DISK_QUOTA")
def reached_disk_quota(site):
    site.add_keyspace("shop", "disk-quota=10kb")
    site.warning("DISK_QUOTA", lambda: site.redis("SET", "k", "v" * 20_000, keyspace="shop"))
    site.must("DEL", "k", keyspace="shop")
    site.await_reply("OK", "SET", "k", "v", keyspace="shop")


@follows("LIMIT_NEAR")
def nearly_full_table(site):
    for i in range(52):
        site.must("Q.FEED", "SUBSCRIBE", f"s{i}", "unused")
    advice = site.warning("LIMIT_NEAR")
    expect("group 2: the limit partition.subscriptions is 81% used" in advice[0], advice[0])
    expect(site.node(1).metric('limit_warning{limit="partition.subscriptions"}'), "no metric warns")
    site.must("Q.FEED", "UNSUBSCRIBE", "s0")


@follows("QUOTA_REACHED")
def reached_quota(site):
    site.add_keyspace("shop", "max-requests=1")
    advice = site.warning("QUOTA_REACHED",
                          lambda: [site.redis("GET", "k", keyspace="shop") for _ in range(20)])
    site.consult(advice, advice[4])


def saturated(site, iterations):
    """Scripts on many keys keep the event loop of the first node busy."""
    script = f"for i = 1, {iterations} do end"

    def load(stop):
        with site.node(1).client() as client:
            while not stop.is_set():
                client.pipeline([("EVAL_RO", script, 1, f"k{i}")
                                 for i in range(10_000_000 // iterations)])
    return in_threads(3, load)


@follows(flags=["--checkpoint-every", "1h"])
def split_beside_long_reads(site):
    with saturated(site, 200_000):
        wait_until(lambda: site.ask("/v1/local")["commands"] > 200, "the load has begun", 0.1)
        administer(site, "group", "split", "2")
        wait_until(lambda: len(site.ask("/v1/local")["groups"]) == 3, "the upper half starts", 0.1)


@follows("HOT_GROUP", "NODE_BUSY", flags=["--reactors", "2"], is_started=False)
def saturated_processor(site):
    def leaders():
        groups = site.ask("/v1/groups")["groups"]
        return {group.get("leader-node") for group in groups if group["keyspace"] == "default"}
    shim = f"{site.dir}/clock.so"
    must("cc", "-shared", "-fPIC", "-o", shim, str(Path(__file__).with_name("scaled_cpu_clock.c")))
    site.node(1).start(LD_PRELOAD=shim)
    site.begin()
    with saturated(site, 20_000):  # a load below 100 requests a second is not reported
        site.obey(site.warning("HOT_GROUP"))
        site.warning("NODE_BUSY")
    site.restart(site.node(1))
    site.join()
    site.join()
    wait_until(lambda: leaders() & {2, 3}, "a new node takes over a part of the keyspace", 0.25)
