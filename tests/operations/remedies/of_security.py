"""Certificates, credentials, anonymous access and format levels."""
import shutil
from pathlib import Path

from lib.cluster import binary
from lib.namespaces import must, require_namespaces
from lib.patience import administer
from lib.released import LEVEL_2, LEVEL_3, RELEASED, released_binary
from lib.remedies import Site, follows
from lib.report import expect, wait_until
from lib.tls import cert
from lib.topics import master_key
from of_clocks import set_clock

DAY = 86400


@follows("CERTIFICATE_EXPIRES", tls=True)
def old_certificate(site):
    chain, _ = site.authority.node()
    cert("renew", chain, f"dir={site.authority.dir}", "days=20")
    set_clock(site.node(1), 19 * DAY)
    site.restart(site.node(1))
    advice = site.warning("CERTIFICATE_EXPIRES")
    cert("renew", chain, f"dir={site.authority.dir}", "days=365")
    site.obey(advice)


@follows("AUTHORITY_EXPIRES", tls=True)
def old_authority(site):
    node, links = site.node(1), f"{site.dir}/links.crt"
    old = must("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=old",
               "-days", "20", "-keyout", f"{site.dir}/old.key")
    shutil.copy(site.authority.ca, links)
    set_clock(node, 19 * DAY)
    site.restart(node, "--link-ca", links, "--link-to", "127.0.0.1:1")
    for path in map(Path, (site.authority.ca, links, site.authority.node()[0])):
        original = path.read_text()
        path.write_text(original + old)
        advice = site.warning("AUTHORITY_EXPIRES")
        expect(node.metric("credentials_expiring") == 1, "the metric does not count the file")
        expect(str(path) in advice[0], advice[0])
        path.write_text(original)
        site.obey(advice)
        site.cured("AUTHORITY_EXPIRES")


@follows("SERVER_CERTIFICATE_EXPIRES")
def old_certificate_of_a_linked_cluster(site):
    with Site(f"{site.dir}/source", tls=True) as source:
        chain, address = source.authority.node()[0], f"127.0.0.1:{source.node(1).redis_port}"
        cert("renew", chain, f"dir={source.authority.dir}", "days=20")
        source.begin()
        set_clock(site.node(1), 19 * DAY)
        site.restart(site.node(1), "--link-ca", source.authority.ca, "--link-to", address)
        site.add_keyspace("copy")
        site.quorate("link", "create", "copy", f"from=rediss://{address}/default", "mode=mirror")
        advice = site.warning("SERVER_CERTIFICATE_EXPIRES")
        cert("renew", chain, f"dir={source.authority.dir}", "days=365")
        source.quorate("cert", "reload")
        site.obey(advice)


@follows("ACCESS_KEY_EXPIRES")
def old_access_key(site):
    site.quorate("user", "set", "shop", "on")
    site.quorate("user", "key", "create", "shop", "days=2")
    advice = site.warning("ACCESS_KEY_EXPIRES")
    site.consult(advice, "shop")
    site.obey(advice, 1, NAME="shop")


@follows("NODE_NOT_ENCRYPTED", nodes=3, is_started=False)
def node_without_a_master_key(site):
    def is_readable(text):
        site.await_reply(b"alive", "AT", "local", "GET", text, at=node)
        node.terminate()
        return any(text in path.read_bytes() for path in Path(node.dir).rglob("*")
                   if path.is_file())
    for node in site.nodes[:2]:
        node.flags += master_key(site.dir)
    site.begin()
    node = site.node(int(site.warning("NODE_NOT_ENCRYPTED")[1]))
    expect(is_readable(b"canary"), "the warning is wrong")
    site.restart(node, *master_key(site.dir))
    site.await_reply("OK", "SET", "written-later", "alive")
    expect(not is_readable(b"written-later"), "new data is not encrypted")
    node.wipe()
    site.start()
    expect(not is_readable(b"canary"), "old data is not encrypted")
    site.start()


@follows("PURGE_NEEDS_ENCRYPTION", "SUBJECTS_NOT_PURGED")
def erased_subject(site):
    site.add_keyspace("people", "subjects=hashtag")
    site.await_reply("OK", "SET", "user:{42}", "Ann", keyspace="people")
    site.quorate("subject", "erase", "people", "42", "--yes")
    site.warning("PURGE_NEEDS_ENCRYPTION")
    site.restart(site.node(1), *master_key(site.dir))
    site.obey(site.warning("SUBJECTS_NOT_PURGED"))


@follows("RESIDENCY_BROKEN", "PLAN_NO_ALLOWED_NODE")
def node_in_another_datacentre(site):
    site.restart(site.node(1), "--datacentre", "fra")
    wait_until(lambda: "fra" in site.output("node", "list"), "the map has the label", 0.2)
    site.add_keyspace("people", "datacentres=fra", "residency=strict")
    site.node(1).flags[-1] = "nyc"
    site.restart(site.node(1))
    site.consult(site.warning("RESIDENCY_BROKEN"), "nyc")
    site.warning("PLAN_NO_ALLOWED_NODE")
    site.join("--datacentre", "fra")


def expose(site):
    """The nodes get addresses that are not loopback addresses, in this script's namespace."""
    require_namespaces()
    for node in site.nodes:
        node.host = node.peer_host = f"10.77.1.{node.id}"
        node.serves_strangers = False
        must("ip", "address", "replace", f"{node.host}/32", "dev", "lo")


def upgrade_from(site, release):
    site.binary = released_binary(release)
    for node in site.nodes:
        node.flags = []
    site.begin()
    for node in site.nodes:
        node.serves_strangers = False
    site.upgrade()


@follows("ANONYMOUS_BY_FLAG", "SECRET_MISSING", nodes=3, is_started=False)
def insecure_nodes(site):
    expose(site)
    for node in site.nodes:
        node.serves_strangers = True
    site.begin()
    site.quorate("rebalance", "pause")  # as the metadata leader, the node would create a secret
    site.warning("ANONYMOUS_BY_FLAG")
    first = site.node(site.ask("/v1/cluster")["core-leader"] % 3 + 1)
    first.serves_strangers = False
    site.restart(first)
    site.obey(site.warning("SECRET_MISSING"))
    site.cured("SECRET_MISSING")
    for node in site.nodes:
        node.serves_strangers = False
        site.restart(node)


@follows("ANONYMOUS_BY_LEVEL", "ANONYMOUS_BY_SETTING", "SECRET_NOT_SPREAD", nodes=3,
         is_started=False)
def open_cluster_of_a_release(site):
    expose(site)
    for node in site.nodes:
        node.serves_strangers = True
    upgrade_from(site, LEVEL_2)
    site.obey(site.warning("ANONYMOUS_BY_LEVEL"))
    site.cured("ANONYMOUS_BY_LEVEL")
    site.node(3).kill9()
    site.obey(site.warning("ANONYMOUS_BY_SETTING"))
    site.warning("SECRET_NOT_SPREAD")
    site.start()


@follows("SECRET_NEEDS_LEVEL", is_started=False)
def secret_at_the_first_level(site):
    secret = Path(site.dir, "secret")
    secret.touch(0o600)
    secret.write_text("a secret that is long enough for any cluster")
    expose(site)
    upgrade_from(site, RELEASED)
    site.restart(site.node(1), "--cluster-secret-file", str(secret))
    site.obey(site.warning("SECRET_NEEDS_LEVEL"))


@follows("LEVEL_NOT_RAISED", "LEVEL_UNSUPPORTED", is_started=False)
def upgrade_and_downgrade(site):
    upgrade_from(site, LEVEL_3)
    site.obey(site.warning("LEVEL_NOT_RAISED"))
    site.stop_all()
    site.binary = released_binary(LEVEL_3)
    site.refusal("LEVEL_UNSUPPORTED", site.node(1))
    site.binary = binary()
    site.start()


@follows("WHY_NODE_REFUSES", nodes=3, is_started=False)
def client_on_another_machine(site):
    secret = Path(site.dir, "secret")
    secret.touch(0o600)
    secret.write_text("a secret that is long enough for any cluster")
    site.flags += ["--cluster-secret-file", str(secret)]
    expose(site)
    site.begin()
    administer(site, "user", "set", "admin", "on", f">{secret.read_text()}", "role=admin")
    site.make_whole()
    # The third node sees this script as another host, and no other node can relay a request.
    far = site.node(3)
    route = ["ip", "route", "replace", "local", far.host, "dev", "lo", "table", "local", "src"]
    far.terminate()
    far.flags += ["--value-max", "1MB"]
    must(*route, site.node(1).host)
    far.start()
    site.diagnosis("WHY_NODE_REFUSES")
    site.command_flags = ["--user", "admin", "--password-file", str(secret)]
    site.cured("WHY_NODE_REFUSES")
    must(*route, far.host)
    del far.flags[-2:]
    site.restart(far)
