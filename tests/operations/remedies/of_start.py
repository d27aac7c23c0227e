"""Nodes that refuse to start."""
import shutil
import socket
from pathlib import Path

from lib.cluster import Node
from lib.remedies import follows, start_with
from lib.report import wait_until
from lib.single import command
from lib.topics import master_key


def put_back(site, row, node, name, content):
    """Replaces a file of the node, or removes the file if `content` is None."""
    node.terminate()
    path = Path(node.dir, name)
    original = path.read_bytes()
    path.unlink()
    if content is not None:
        path.write_bytes(content)
    site.refusal(row, node)
    path.write_bytes(original)
    node.start()
    site.await_service()


@follows("IDENTITY_DAMAGED", "IDENTITY_MISSING", "CATALOG_MISSING", "CATALOG_DAMAGED",
         "CATALOG_OF_OTHER_NODE", nodes=3)
def files_of_a_member(site):
    node = site.node(3)
    put_back(site, "IDENTITY_DAMAGED", node, "identity", b"damaged")
    put_back(site, "IDENTITY_MISSING", node, "identity", None)
    put_back(site, "CATALOG_DAMAGED", node, "replicas", b"damaged")
    put_back(site, "CATALOG_MISSING", node, "replicas", None)
    put_back(site, "CATALOG_OF_OTHER_NODE", node, "replicas",
             Path(site.node(1).dir, "replicas").read_bytes())
    node.terminate()
    node.wipe()
    site.make_whole()


@follows("IDENTITY_MISSING", "CATALOG_MISSING", "GUARD_DAMAGED", "BOOT_OUTDATED")
def files_of_a_single_node(site):
    site.restart(site.node(1), "--announce", "localhost")
    node, cluster = site.node(1), site.ask("/v1/cluster")["cluster"]
    wait_until(Path(node.dir, "members").exists, "the node has saved its new address")
    old_boot = Path(node.dir, "boot").read_bytes()
    node.terminate()
    Path(node.dir, "identity").unlink()
    site.refusal("IDENTITY_MISSING", node)
    start_with(node, "--node", "1", "--cluster-id", cluster)
    site.await_service()
    node.terminate()
    Path(node.dir, "replicas").unlink()
    site.refusal("CATALOG_MISSING", node)
    Path(node.dir, "accept-loss").touch()
    site.start()
    for row, name, content in ("GUARD_DAMAGED", "guard", b"?"), ("BOOT_OUTDATED", "boot", old_boot):
        node.terminate()
        Path(node.dir, name).write_bytes(content)
        site.refusal(row, node)
        Path(node.dir, name).unlink()
        site.start()


@follows("CATALOG_MISSING", "CATALOG_NEEDED")
def catalog_of_a_last_node(site):
    """The node has joined, and the founder has left."""
    for keyspace in "core", "default":
        site.quorate("ks", "set", keyspace, "replicas=1", "--accept-risk")
    founder, node = site.node(1), site.join()
    site.drain(founder.id)
    wait_until(lambda: "drained" in site.quorate("node", "list"), "the founder is empty", 0.1)
    founder.terminate()
    site.quorate("node", "remove", str(founder.id))
    wait_until(lambda: Path(node.dir, "members").read_text().count("\n") == 1, "the node is alone")
    node.terminate()
    Path(node.dir, "replicas").unlink()
    site.refusal("CATALOG_MISSING", node)
    Path(node.dir, "accept-loss").touch()
    with_checkpoint = shutil.copytree(node.dir, f"{node.dir}.copy")
    for name in "store", "store.sst":
        shutil.rmtree(Path(node.dir, name))
    site.refusal("CATALOG_NEEDED", node)
    node.wipe()
    Path(with_checkpoint).rename(node.dir)
    site.restart(node)
    site.await_service()
    node.kill9()
    node.start()


@follows("MASTER_KEY_MISSING", "KEYS_MISSING", "KEYS_OUTDATED")
def keys_of_an_encrypted_node(site):
    node = site.node(1)
    site.restart(node, *master_key(site.dir))
    node.terminate()
    del node.flags[-2:]
    site.refusal("MASTER_KEY_MISSING", node)
    site.restart(node, *master_key(site.dir))
    put_back(site, "KEYS_MISSING", node, "keys", None)
    old, key = Path(node.dir, "keys").read_bytes(), node.metric("encryption_key")
    site.quorate("encryption", "rotate")
    wait_until(lambda: node.metric("encryption_key") > key, "the node has a new key")
    site.await_service()
    put_back(site, "KEYS_OUTDATED", node, "keys", old)


@follows("DIRECTORY_IN_USE", "DIRECTORY_OF_OTHER_NODE", "DIRECTORY_OF_OTHER_CLUSTER", nodes=2)
def wrong_directory(site):
    node, twin = site.node(1), Node(site, 2)
    site.node(2).terminate()
    twin.dir = node.dir
    advice = site.refusal("DIRECTORY_IN_USE", twin)
    next(n for n in site.nodes if n.pid == int(advice[1])).terminate()
    flags = ["--node", site.refusal("DIRECTORY_OF_OTHER_NODE", twin)[3], "--peers", node.peers()]
    site.refusal("DIRECTORY_OF_OTHER_CLUSTER", start_with(node, *flags, "--cluster-id", "7" * 32))
    start_with(node, *flags)
    site.start()


@follows("PORT_IN_USE", "FILE_LIMIT")
def missing_resources(site):
    node = site.node(1)
    node.terminate()
    for port in node.redis_port, site.listener_port("s3", node):
        with socket.create_server(("127.0.0.1", port)):
            site.refusal("PORT_IN_USE", node)
    node.flags += ["--clients-max", "500"]
    node.prefix = ["setpriv", "--bounding-set", "-sys_resource", "prlimit", "--nofile=300"]
    node.prefix[-1] = f"--nofile={site.refusal('FILE_LIMIT', node)[5]}"
    node.start()


@follows("JOIN_VALUE_MAX", "JOIN_UNFINISHED", "JOIN_NEEDS_SECRET", "SECRET_FILE_INVALID",
         "SECRET_DAMAGED")
def refused_join(site):
    member, node, token = site.node(1), site.add_node(), Path(site.dir, "token")
    node.flags += ["--value-max", "1MB"]
    node.flags[-1] = site.refusal("JOIN_VALUE_MAX", node)[2]
    site.refusal("JOIN_UNFINISHED", start_with(node))
    token.touch(0o600)
    start_with(node, "--join", f"{member.host}:{member.peer_port}", "--cluster-secret-file", token)
    site.refusal("SECRET_FILE_INVALID", node)
    token.write_text("the secret of some other cluster, which is long enough")
    advice = site.refusal("JOIN_NEEDS_SECRET", node)
    token.write_text(command(*site.command_in(advice, DIR=member.dir))[1].splitlines()[0])
    site.start()
    node.terminate()
    Path(node.dir, "secret").write_text("?")
    site.refusal("SECRET_DAMAGED", node)
    shutil.copy(Path(member.dir, "secret"), node.dir)
    node.start()


@follows("MEMBERS_MISSING", "NODE_REMOVED")
def node_without_replicas(site):
    for keyspace in "core", "default":
        site.quorate("ks", "set", keyspace, "replicas=1", "--accept-risk")
    site.add_keyspace("other")
    site.quorate("rebalance", "pause")
    node, member = site.join(), f"127.0.0.1:{site.node(1).peer_port}"
    site.make_keyspace("spread", "replicas=1", "partitions=hash:2", "--accept-risk")
    site.await_reply(0, "DBSIZE", keyspace="spread")
    node.terminate()
    Path(node.dir, "members").unlink()
    own = site.refusal("MEMBERS_MISSING", node)[1]
    start_with(node, "--node", own, "--peers", f"{own}=127.0.0.1:{node.peer_port},1={member}")
    site.await_service()
    site.quorate("ks", "drop", "spread")
    node.terminate()
    site.quorate("node", "remove", own, "--force")
    site.refusal("NODE_REMOVED", node)
    node.wipe()
    start_with(node, "--join", member)


@follows("FOUNDER_IDS", nodes=3)
def list_of_peers_with_a_gap(site):
    node, member = site.node(3), f"127.0.0.1:{site.node(1).peer_port}"
    node.kill9()
    node.wipe()
    start_with(node, "--node", "3", "--peers", f"1={member},3=127.0.0.1:{node.peer_port}")
    advice = site.refusal("FOUNDER_IDS", node)
    node.wipe()
    start_with(node, "--join", member)
    site.wait_ready()
    site.obey(advice)
    site.await_replicas(3)
