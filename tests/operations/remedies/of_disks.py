"""Disks that are full, damaged or away."""
import contextlib
import os
import re
import shutil
from http.client import HTTPConnection
from pathlib import Path

from lib import fillers, topics, walfile
from lib.cluster import binary, http_get
from lib.namespaces import mount_tmpfs, must, require_namespaces
from lib.recover import command, recover
from lib.released import LEVEL_3, released_binary
from lib.remedies import PATTERNS, follows
from lib.report import expect, wait_until
from lib.tables import (
    damage_checkpoint_records,
    damage_largest_table,
    damage_store,
    load_beyond_log,
    restart_with_damage,
)

OBJECT = os.urandom(1 << 20)


@contextlib.contextmanager
def small_disk(site, path, size):
    """Afterwards, the files are on the ordinary disk."""
    require_namespaces()
    Path(path).mkdir()
    mount_tmpfs(path, size)
    try:
        yield
        site.await_service()
        for row, words in site.seen.items():
            if words:
                site.cured(row)
        site.stop_all()
        shutil.copytree(path, f"{path}.copy")
    finally:
        must("umount", "--lazy", path)
    Path(f"{path}.copy").rename(path)
    site.start()


def fill(directory):
    with contextlib.suppress(OSError), Path(directory, "filler").open("ab", 0) as filler:
        while True:
            filler.write(OBJECT)


def try_s3(site, method, target, body=None):
    with contextlib.closing(site.s3_connection()) as connection:
        return site.try_s3(connection, method, target, body)


def damage_tables(node):
    for path in Path(node.dir, "store").glob("*.sst"):
        if path.stat().st_size > len(OBJECT):
            os.truncate(path, 1000)


def add_large_table(site):
    site.add_keyspace("large", "partitions=hash:1")
    site.await_reply("OK", "SET", "k", OBJECT + os.urandom(4096), keyspace="large")
    site.await_reply(1, "AT", "local", "EXISTS", "k", keyspace="large", at=site.nodes[-1])


@follows("DISK_FULL", "WHY_DISK_FULL", "WHY_MEMBER_FULL", is_started=False)
def full_disk(site):
    directory = site.node(1).dir

    def write():
        fill(directory)
        site.redis("SET", os.urandom(8), OBJECT)
    with small_disk(site, directory, "256m"):
        site.begin()
        site.add_keyspace("carts", "consistency=eventual", "partitions=hash:1")
        site.warning("DISK_FULL", write)
        site.diagnosis("WHY_DISK_FULL", "default", write)
        site.diagnosis("WHY_MEMBER_FULL", "carts", write)
        Path(directory, "filler").unlink()


@follows("CHUNK_DISK_FULL", is_started=False)
def full_disk_of_fragments(site):
    names = []

    def upload():
        names.append(f"/photos/{len(names)}")
        return try_s3(site, "PUT", names[-1], OBJECT * 8).status == 200
    site.flags += ["--chunk-dir", f"{site.dir}/chunks"]
    with small_disk(site, site.flags[-1], "128m"):
        site.begin()
        site.quorate("settings", "garbage-delay=1s", "chunk-groups=4")
        site.add_keyspace("photos", "model=bucket")
        site.warning("CHUNK_DISK_FULL", upload)
        for name in names:
            site.must_s3("DELETE", name)
        wait_until(upload, "an upload succeeds", 0.5)


@follows("CHUNK_DISK_FAILED", is_started=False)
def failed_disk_of_fragments(site):
    disk = Path(site.dir, "chunks")
    disk.mkdir()
    site.flags += ["--chunk-dir", str(disk)]
    site.begin()
    site.quorate("settings", "chunk-groups=4")
    site.add_keyspace("photos", "model=bucket")
    away = disk.rename(f"{disk}.unmounted")
    site.warning("CHUNK_DISK_FAILED")
    away.rename(disk)
    site.cured("CHUNK_DISK_FAILED")
    shutil.rmtree(disk.rename(away))
    disk.mkdir()
    site.warning("CHUNK_DISK_FAILED")
    Path(disk, "identity").touch()
    wait_until(lambda: try_s3(site, "PUT", "/photos/cat", OBJECT).status == 200, "the upload", 0.2)


@follows("OBJECTS_WITHOUT_SPARE", "OBJECTS_UNREADABLE", "WHY_OBJECTS_UNREADABLE", nodes=5)
def missing_fragments(site):
    site.quorate("settings", "chunk-groups=4")
    for keyspace in "core", "default":
        site.quorate("ks", "set", keyspace, "replicas=5")
    site.await_replicas(5)
    site.add_keyspace("photos", "model=bucket", "code=4+1", "replicas=5")
    wait_until(lambda: try_s3(site, "PUT", "/photos/cat", OBJECT).status == 200, "the upload", 0.2)
    site.node(5).kill9()
    site.warning("OBJECTS_WITHOUT_SPARE")
    site.node(4).kill9()
    site.diagnosis("WHY_OBJECTS_UNREADABLE", "photos")
    words = site.command_in(site.warning("OBJECTS_UNREADABLE"))
    wait_until(lambda: "cat" in site.output(*words, "photos"), "the object is named", 0.5)
    site.start()
    wait_until(lambda: try_s3(site, "GET", "/photos/cat").body == OBJECT, "the download", 0.2)


@follows("STORE_UNREPAIRED", nodes=3)
def damage_that_the_scrubber_finds(site):
    add_large_table(site)
    site.restart(site.node(3))
    site.quorate("settings", "scrub-interval=1")
    site.node(2).terminate()
    damage_largest_table(site.node(3))
    site.warning("STORE_UNREPAIRED")
    site.node(2).start()
    site.await_reply(1, "EXISTS", "k", keyspace="large")


@follows("STORE_UNREPAIRED", nodes=3)
def damage_on_two_of_three_nodes(site):
    def is_led_by_the_intact_node():
        return all(group.get("leads") for group in site.node(1).ask("/v1/local")["groups"])

    data = fillers.Redis(site, "data")
    for _ in range(60):
        wait_until(lambda: not data.add(), "a write")
    site.quorate("settings", "scrub-interval=1")
    site.stop_all()
    site.start()
    site.quorate("node", "ok-to-wipe", "1", "--wait")
    site.node(1).pause()  # no repair begins before both nodes have found their damage
    for node in site.nodes[1:]:
        name = damage_largest_table(node)
        wait_until(lambda n=node, text=f"file={name}": text in n.log(), "the scrubber's finding")
    site.node(1).resume()
    advice = site.warning("STORE_UNREPAIRED")
    wait_until(is_led_by_the_intact_node, lambda: site.output("status"), 0.2)
    site.join()
    site.obey(advice)
    site.cured("STORE_UNREPAIRED")
    for number in range(data.end):
        site.await_reply(data.value, "GET", f"k{number}", keyspace=data.name)


def group_of_data(site):
    return next(g for g in site.ask("/v1/groups")["groups"] if g["keyspace"] == "data")


def post_recover(node, group):
    connection = HTTPConnection(node.host, node.admin_port)
    connection.request("POST", f"/v1/groups/{group}/recover", "accept-loss=1")
    reply = connection.getresponse().read().decode()
    connection.close()
    return reply


def recover_from_damage(site, settings, shares, lost_max):
    def read(key):
        reply = site.redis("GET", key, keyspace="data")
        return [reply] if reply is None or isinstance(reply, bytes) else None

    rows = load_beyond_log(site, *settings)
    wait_until(lambda: read("k0"), "the group has a leader after the restart")
    reply = post_recover(site.node(1), group_of_data(site)["id"])
    expect("HASLEADER" in reply, f"a healthy group is recovered: {reply}")
    restart_with_damage(site, shares)
    site.diagnosis("GROUP_LOST_ROWS", "data")
    wait_until(lambda: any(http_get(n.host, n.admin_port, "/readyz")[0] == 200 for n in site.nodes),
               "a ready node")
    site.obey(site.warning("GROUP_LOST_ROWS"))
    site.await_reply("OK", "SET", "k", "v", keyspace="data")
    site.quorate("node", "ok-to-wipe", "1", "--wait")
    lost = [key for key, value in rows.items() if wait_until(lambda k=key: read(k), key) != [value]]
    expect(len(lost) <= lost_max, f"lost: {lost}")


@follows("GROUP_LOST_ROWS", nodes=3)
def lost_rows_in_two_raft_replicas(site):
    recover_from_damage(site, [], {2: 0.3, 3: 0.7}, 0)


@follows("GROUP_LOST_ROWS", nodes=3)
def lost_rows_in_two_replicas_of_registers(site):
    recover_from_damage(site, ["leader=none"], {2: 0.5, 3: 0.5}, 0)


@follows("GROUP_LOST_ROWS", nodes=3)
def lost_rows_in_all_eventual_replicas(site):
    recover_from_damage(site, ["consistency=eventual"], {1: 0.3, 2: 0.5, 3: 0.7}, 15)


@follows("GROUP_LOST_ROWS", nodes=3)
def lost_rows_while_the_intact_replica_is_down(site):
    load_beyond_log(site)
    group = str(group_of_data(site)["id"])
    restart_with_damage(site, {2: 0.3, 3: 0.7})
    site.warning("GROUP_LOST_ROWS")
    site.node(1).terminate()
    wait_until(lambda: "may have the lost rows" in site.output("group", "recover", group,
                                                               "--accept-loss"), "a refusal")
    expect("NOQUORUM" in post_recover(site.node(2), group), "a recovery")
    expect(not PATTERNS["GROUP_LOST_ROWS"].search(site.output("status")), "a loss is advised")
    site.node(1).start()
    site.obey(site.warning("GROUP_LOST_ROWS"))


@follows("GROUP_LOST_ROWS", nodes=3)
def lost_rows_beside_a_wiped_replica(site):
    rows = load_beyond_log(site, "consistency=eventual", "replicas=2", "--accept-risk")
    damaged, wiped = (member["node"] for member in group_of_data(site)["members"])
    site.stop_all()
    site.node(wiped).wipe()
    restart_with_damage(site, {damaged: 0.5})
    site.obey(site.warning("GROUP_LOST_ROWS"))
    site.await_reply("OK", "SET", "k", "v", keyspace="data")
    kept = sum(site.must("GET", key, keyspace="data") == value for key, value in rows.items())
    expect(kept >= 85, f"only {kept} keys are left")


@follows("INTACT_REPLICAS_MAY_LAG", nodes=3)
def lost_rows_beside_a_lagging_replica(site):
    load_beyond_log(site)
    site.node(1).terminate()
    site.await_reply("OK", "SET", "newer", "kept", keyspace="data")
    site.kill_all()
    restart_with_damage(site, {2: 0.3, 3: 0.7})
    site.diagnosis("INTACT_REPLICAS_MAY_LAG", "data")
    site.consult(site.warning("INTACT_REPLICAS_MAY_LAG"), "--use-damaged")
    recover(site.nodes, "--use-damaged")
    site.wait_ready()
    site.await_reply(b"kept", "GET", "newer", keyspace="data")


@follows("WHY_MAJORITY_LOST", nodes=3)
def lost_rows_in_all_raft_replicas(site):
    load_beyond_log(site)
    restart_with_damage(site, {1: 0.3, 2: 0.5, 3: 0.7})
    site.diagnosis("WHY_MAJORITY_LOST", "data")
    recover(site.nodes)
    site.wait_ready()
    site.await_reply(99, "DBSIZE", keyspace="data")


@follows("NO_SPACE_FOR_STASH", nodes=3, is_started=False)
def lost_rows_on_a_nearly_full_disk(site):
    node = site.node(1)
    with small_disk(site, node.dir, "400m"):
        site.begin()
        rows = load_beyond_log(site)
        site.stop_all()
        damage_store(node, 0.5)
        Path(node.dir, "reserve").unlink()
        fill(node.dir)
        filler = Path(node.dir, "filler")
        while True:  # until there is room for the repair of the table
            os.truncate(filler, filler.stat().st_size - 4 * len(OBJECT))
            node.start()
            wait_until(lambda: re.search("node starts|is space", node.log_since_start()), "a try")
            if "rows damaged" in node.log_since_start():
                break
            node.kill9()
        site.logged("NO_SPACE_FOR_STASH", node)
        filler.unlink()
        wait_until(lambda: "node starts" in node.log_since_start(), "the start continues")
        site.start()
        site.await_reply(len(rows), "AT", "local", "DBSIZE", keyspace="data", at=node)


@follows(nodes=3, is_started=False)
def lost_rows_below_level_4(site):
    site.binary = released_binary(LEVEL_3)
    site.begin()
    site.stop_all()
    site.binary = binary()
    site.start()
    rows = load_beyond_log(site, "consistency=eventual")
    restart_with_damage(site, {3: 0.5})
    expect("keeps its readable rows" not in site.node(3).log(), "a salvage")
    site.binary = released_binary(LEVEL_3)
    site.restart(site.node(3))
    for key, value in rows.items():
        site.await_reply(value, "AT", "local", "GET", key, keyspace="data", at=site.node(3))


def wipe_only_replica(site, setting):
    site.add_keyspace("data", setting, "partitions=hash:1", "replicas=1", "--accept-risk")
    site.await_reply("OK", "SET", "k", "v", keyspace="data")
    node = site.node(group_of_data(site)["members"][0]["node"])
    node.terminate()
    node.wipe()
    node.start()
    advice = site.warning("GROUP_LOST_ROWS")
    for at in site.nodes:
        expect(site.redis("GET", "k", keyspace="data", at=at) is not None, "the replica serves")
    site.obey(advice)
    site.await_reply(None, "GET", "k", keyspace="data")
    site.restart(node)
    site.await_reply("OK", "SET", "k", "v", keyspace="data")


@follows("GROUP_LOST_ROWS", nodes=3)
def wiped_only_eventual_replica(site):
    wipe_only_replica(site, "consistency=eventual")


@follows("GROUP_LOST_ROWS", nodes=3)
def wiped_only_causal_replica(site):
    wipe_only_replica(site, "consistency=causal")


@follows("GROUP_LOST_ROWS", nodes=3)
def wiped_only_replica_of_registers(site):
    wipe_only_replica(site, "leader=none")


def wipe_only_replica_without_majority(site, setting):
    """The metadata group cannot record the new disk, so the reader's map keeps the old one."""
    site.add_keyspace("data", setting, "partitions=hash:1", "replicas=1", "--accept-risk")
    group = group_of_data(site)
    wiped = site.node(group["members"][0]["node"])
    reader, absent = (node for node in site.nodes if node is not wiped)
    site.await_reply("OK", "SET", "k", "v", keyspace="data", at=reader)
    absent.kill9()
    wiped.kill9()
    wiped.wipe()
    wiped.start()
    wait_until(lambda: f"leads part={group['id']} " in wiped.log_since_start(), "the replica runs")
    reply = site.redis("GET", "k", keyspace="data", at=reader)
    expect("NOQUORUM" in str(reply), f"the reply is {reply}")
    site.start()


@follows(nodes=3)
def wiped_only_eventual_replica_without_majority(site):
    wipe_only_replica_without_majority(site, "consistency=eventual")


@follows(nodes=3)
def wiped_only_causal_replica_without_majority(site):
    wipe_only_replica_without_majority(site, "consistency=causal")


@follows("STORE_DAMAGED", nodes=3)
def damaged_store_of_a_member(site):
    add_large_table(site)
    site.stop_all()
    damage_tables(site.node(3))
    shutil.rmtree(f"{site.node(3).dir}/wal")  # the short log could rebuild the store
    site.node(1).start()
    site.node(3).start()
    site.warning("STORE_DAMAGED")
    site.start()
    site.await_reply(1, "AT", "local", "EXISTS", "k", keyspace="large", at=site.node(3))


@follows("SEGMENTS_DAMAGED", nodes=3, flags=["--rack", topics.RACK])
def damaged_segment(site):
    node = site.node(1)
    site.create_topic("orders")
    topics.fill(site, "orders", 1)
    topics.expect_equal_replicas(site, "orders", *site.nodes)
    site.stop_all()
    topics.segment_files(node)[0].unlink()
    node.start()
    site.warning("SEGMENTS_DAMAGED")
    site.start()
    site.cured("SEGMENTS_DAMAGED")
    topics.expect_equal_replicas(site, "orders", *site.nodes)


@follows("ONLY_COPY_NEEDS_RECOVERY")
def lost_checkpoints_on_a_recovered_node(site):
    node = site.node(1)
    recover([node])
    site.await_service()
    node.terminate()
    damage_checkpoint_records(node)
    site.refusal("ONLY_COPY_NEEDS_RECOVERY", node)
    recover([node], "--empty-lost")
    site.await_reply("OK", "SET", "canary", "alive")


@follows("ALL_MAPS_LOST", "ALL_MAPS_LOST_ACCEPT")
def lost_maps_on_a_single_node(site):
    node = site.node(1)
    saved_map = Path(node.dir, "map")
    while int(Path(walfile.segments(node.dir)[0]).name, 16) == 1:
        site.await_reply("OK", "SET", "k", os.urandom(1 << 20))
        site.restart(node)
    node.terminate()
    copy = saved_map.read_bytes()
    damage_checkpoint_records(node)
    saved_map.write_bytes(copy[::-1])
    site.refusal("ALL_MAPS_LOST", node)
    site.logged("ALL_MAPS_LOST_ACCEPT", node)
    saved_map.write_bytes(copy)
    command(node, "plan", "--empty-lost")
    saved_map.write_bytes(copy[::-1])
    Path(node.dir, "accept-loss").touch()
    node.start()
    site.await_reply("OK", "SET", "canary", "alive")


@follows("ONLY_COPY_LOST", "ONLY_STORE_DAMAGED", "ONLY_STORE_READABLE")
def damage_on_a_single_node(site):
    node = site.node(1)
    site.restart(node)
    add_large_table(site)
    site.quorate("backup", f"{site.dir}/backup")
    node.terminate()
    for path in walfile.segments(node.dir):
        Path(path).unlink()
    site.refusal("ONLY_COPY_LOST", node)
    Path(node.dir, "accept-loss").touch()
    node.start()
    site.await_service()
    wait_until(lambda: not Path(node.dir, "accept-loss").exists(), "the loss is on disk")
    node.terminate()
    damage_tables(node)
    advice = site.refusal("ONLY_STORE_DAMAGED", node)
    site.logged("ONLY_STORE_READABLE", node)
    # A compaction may have moved the checkpoint records into the damaged table.
    has_records = "(all data)" not in node.log_since_start()
    loss = "unreadable rows" if has_records else "large: no survivor can serve this data"
    expect(loss in command(node, "plan"), "the plan is silent")
    Path(node.dir, "accept-loss").touch()
    node.start()
    site.await_reply("OK", "SET", "k", "v")
    node.terminate()
    node.wipe()
    site.start()
    site.quorate(*site.command_in(advice), f"{site.dir}/backup")
    expect(site.must("GET", "k", keyspace="large").startswith(OBJECT), "the value is lost")


@follows("LOG_WRITE_FAILED", flags=["--io", "thread"])
def failed_write(site):
    node = site.node(1)
    node.prefix = ["env", "--ignore-signal=XFSZ"]
    site.restart(node)
    must("prlimit", "--pid", str(node.pid), f"--fsize={len(OBJECT) // 4}")
    site.redis("SET", "large", OBJECT)
    node.wait_dead()
    site.logged("LOG_WRITE_FAILED", node)
    node.start()


@follows("CHUNK_DIR_NEW", "CHUNK_DIR_NOT_WRITABLE", "CHUNK_DIR_OF_OTHER_NODE", "CHUNK_DIR_LEFT_OUT",
         "CHUNK_DIR_NOT_GIVEN", "CHUNK_DIR_NOT_MOUNTED")
def directories_of_fragments(site):
    node, first, second = site.node(1), Path(site.dir, "first"), Path(site.dir, "second")
    listeners = node.flags

    def use(*directories):
        node.terminate()
        node.flags = listeners + [f"--chunk-dir={path}" for path in directories]
        return node.start()

    def await_object():
        site.start()
        wait_until(lambda: try_s3(site, "GET", "/photos/cat").body == OBJECT, "the download", 0.2)
    site.add_keyspace("photos", "model=bucket")
    wait_until(lambda: try_s3(site, "PUT", "/photos/cat", OBJECT).status == 200, "the upload", 0.2)
    site.refusal("CHUNK_DIR_NEW", use(first))
    Path(node.dir, "chunks").rename(first)
    await_object()
    printed = site.refusal("CHUNK_DIR_NOT_GIVEN", use())[1]
    away = first.rename(f"{first}.away")
    site.refusal("CHUNK_DIR_NOT_MOUNTED", use(printed))
    away.rename(first)
    await_object()
    site.refusal("CHUNK_DIR_NOT_WRITABLE", use(first, second))
    second.mkdir()
    Path(second, "identity").write_text("0" * 32)
    site.refusal("CHUNK_DIR_OF_OTHER_NODE", node)
    Path(second, "identity").unlink()
    await_object()
    site.refusal("CHUNK_DIR_LEFT_OUT", use(first))
    use(first, second)
    await_object()
