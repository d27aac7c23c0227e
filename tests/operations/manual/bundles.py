"""A cluster from `quorate init`: install.md and secure.md, and installations that go wrong."""
import concurrent.futures
import json
import os
import re
import shutil
import signal
from pathlib import Path

from hosts import BIN, PASSWORD, Host
from lib.cluster import ROOT
from lib.etcd import conda
from lib.report import expect, wait_until
from pages import SOURCE, sections
from sites import Site, new_site, wait_ready

SET_UP, CLIENTS = "Set up three nodes", "Connect clients"
RESTORE, REUSE = "Restore after the loss of all hosts", "Reuse a host"
ADD, CHECK = "Add a node", "Change a node's settings"
ADMINISTRATION = ["Give a user limited rights", "Find out why a command is refused",
                  "Revoke a user's access", "End anonymous access after an upgrade", "Upgrade",
                  "Renew the secret", "Verify the audit log"]
ROTATE = "Check encryption and rotate the data keys"
NEW_KEY, OLD_KEY = "Add a new master key", "Remove the old master key"
RENEW, LOST_PASSWORD = "Renew a certificate", "Replace a lost administrator password"
FOLLOWED = {SET_UP, CLIENTS, ADD, CHECK, *ADMINISTRATION, ROTATE, NEW_KEY, OLD_KEY, RENEW,
            LOST_PASSWORD, RESTORE, REUSE}
CONFIG = "/etc/quorate/quorate.yaml"


def install_clients() -> Path:
    return conda("awscli", "awscli=2") / "aws"


def unpack_package(site: Site) -> None:
    """The data directory is a new disk, which belongs to root."""
    if not os.path.lexists(f"{BIN}/aws"):
        os.symlink(install_clients(), f"{BIN}/aws")
    for node in site.nodes:
        shutil.copy(f"{ROOT}/share/examples/one.yaml", f"{node.dir}/etc/quorate.yaml")
        os.chown(f"{node.dir}/data", 0, 0)


def wait_for_status(desk: Host, *parts: str) -> None:
    said = ""

    def has_all() -> bool:
        nonlocal said
        said = desk.run("quorate status")
        return all(re.search(part, said) for part in ("no warnings", *parts))
    wait_until(has_all, lambda: f"status has no warning, and says {parts}: {said}", every=0.5)


def expect_greetings(desk: Host) -> None:
    for command in ('eval "$(quorate clients redis)" && redis-cli GET greeting',
                    'eval "$(quorate clients etcd)" && etcdctl --command-timeout 60s get greeting',
                    "quorate clients kafka > kcat.conf && kcat -F kcat.conf -C -c 1 -t greetings",
                    'eval "$(quorate clients s3)" && aws s3 cp s3://photos/greeting -'):
        said = desk.run(command)
        expect("hello" in said, f"{command}: {said}")


def five_commands(directory: str) -> None:
    commands = [step for step in sections()[SET_UP] if "scp" not in step.command]
    expect(len(commands) == 5, f"the page has {len(commands)} commands")
    with new_site(directory, "five", True) as site:
        unpack_package(site)
        desk = site.desk
        site.follow(SET_UP, watched=False)
        wait_for_status(desk, "last complete backup .* ago, last rehearsal .* ago")
        site.follow(CLIENTS, CHECK, watched=False)
        desk.run("echo hello | aws s3 cp - s3://photos/greeting")
        site.stranger.gets_nothing(site.nodes)
        site.nodes[0].run("quorate status --node localhost:8379 --tls-ca /etc/quorate/ca.crt", 1)
        expect(len(master_keys(desk)) == 1, "the nodes share a master key")
        expect("keep" in desk.run("quorate settings | grep drop"), "a drop can be undone")
        for target in "6379", "9379 --protocol s3 --bucket photos":
            desk.run(f"quorate bench load 10.0.0.1:{target} --reads 0 --connections 1 --rate 20 "
                     "--warmup 0s --duration 200ms")
        wait_for_status(desk)

        os.kill(int(Path(site.nodes[0].dir, "quorate.pid").read_text()), signal.SIGKILL)
        wait_until(lambda: not site.nodes[0].ports(), "the first node of the profile has ended")
        expect_greetings(desk)


def all_hosts_are_lost(directory: str) -> None:
    with new_site(directory, "lost", True) as site:
        unpack_package(site)
        desk, repository = site.desk, Path(site.nodes[0].dir, "backups/quorate")
        site.follow(SET_UP, watched=False)
        said = desk.run("quorate status")
        expect(re.search("last rehearsal .* ago", said), f"install has not waited: {said}")
        desk.run(f"cp {repository}/*.keys outdated.keys")
        site.follow(CLIENTS, watched=False)
        desk.run("echo hello | aws s3 cp - s3://photos/greeting")
        desk.run("quorate user set ann on '>secret' role=reader")
        before = set(repository.glob("*/manifest.json"))
        desk.run("quorate schedule set hourly to=/var/backups/quorate every=2s keep=1d")
        wait_until(lambda: len(set(repository.glob("*/manifest.json")) - before) > 2, "backups")
    with new_site(directory, "rebuilt", True) as site:
        unpack_package(site)
        site.desk.run(f"cp -r {desk.home}/cluster old; cp -r {repository} backups")
        site.follow(SET_UP, RESTORE, watched=False)
        site.desk.run("QUORATE_PASSWORD=secret quorate clients redis --user ann")
        expect_greetings(site.desk)
        site.desk.run('eval "$(quorate clients redis)" && redis-cli DEL greeting')
        said = site.desk.run("quorate restore $BACKUP default photos --master-key-file "
                             f"old/backup.key --keys {desk.home}/outdated.keys", 1)
        expect("older than the backup" in said, f"with an outdated keys file: {said}")
        expect_greetings(site.desk)
        backs_up_to_s3(site)


def backs_up_to_s3(site: Site) -> None:
    """A cluster of one node writes to a bucket of this cluster, whose CA is private."""
    site.desk.run("aws s3 mb s3://vault && quorate init 10.0.0.4 dir=small backups=s3://vault/a")
    site.nodes[3].run(f"quorate install {site.desk.home}/small/10.0.0.4")
    small = "QUORATE_PROFILE=small/profile.yaml quorate"
    keys = "s3://vault/a/$(cat small/id).keys"
    said = site.desk.run(f"{small} status")
    expect(re.search("last rehearsal .* ago", said), f"with the keys file in S3: {said}")
    site.desk.run(f"{small} ks create late replicas=1 --accept-risk && {small} backup s3://vault/b "
                  f"--master-key-file small/backup.key --keys {keys}")
    site.desk.run(f"{small} backup keys {keys} --master-key-file small/backup.key")
    expect("late" in site.desk.run(f"aws s3 cp {keys} -"), "the object lacks the new key")
    said = site.desk.run(f"quorate backup keys {keys} --master-key-file small/backup.key", 1)
    expect("another cluster" in said, f"another cluster has replaced the object: {said}")


def first_backup_fails(directory: str) -> None:
    with new_site(directory, "failing", True) as site:
        host = site.nodes[0]
        host.run("mkdir -p /var/backups/quorate/owned-by-root && quorate init 10.0.0.1")
        said = host.run("quorate install cluster/10.0.0.1")
        expect("warning: the last backup failed" in said and "node is ready" in said, said)
        site.stranger.gets_nothing([host])


def host_is_reused(directory: str) -> None:
    with new_site(directory, "reused", True) as site:
        host = site.nodes[3]
        for cluster in "old", "new":
            host.run(f"quorate init 10.0.0.4 dir={cluster} && quorate install {cluster}/10.0.0.4")
            if cluster == "old":
                site.follow(REUSE, watched=False)
        for _ in range(2):  # as after a purge and a new installation of the package
            host.run(f"systemctl stop quorate; cp {ROOT}/share/examples/one.yaml {CONFIG}")
            host.run(f"quorate install new/10.0.0.4 && cmp new/10.0.0.4/quorate.yaml {CONFIG}")
        host.run(f"echo 'rack: a' >> {CONFIG}; quorate install new/10.0.0.4 && grep ^rack {CONFIG}")


def without_systemd(directory: str) -> None:
    with new_site(directory, "plain", True) as site:
        unpack_package(site)
        host = site.nodes[0]
        host.run("quorate init ::1 fd00::2 fd00::3")
        install = "mount -t tmpfs none /run/systemd; quorate install cluster/::1"
        expect("has no systemd" in host.run(install, 1), "the start is not explained")
        host.start("setpriv --reuid quorate --regid quorate --clear-groups "
                   f"quorate start --config {CONFIG} --memory 256MB", 8379)
        said = host.run(install)
        expect("[fd00::2]:7379, [fd00::3]:7379" in said, f"the absent hosts: {said}")
        log = Path(host.hosts, "node1.log")
        wait_until(lambda: "https://[::]:8379" in log.read_text(), "the banner has a valid URL")


def five_founders(directory: str) -> None:
    with new_site(directory, "founders", True) as site:
        hosts = [*site.nodes, site.hosts[SOURCE]]
        site.desk.run(f"quorate init {' '.join(host.address for host in hosts)}")
        for host in reversed(hosts):
            host.run(f"quorate install {site.desk.home}/cluster/{host.address}")
        site.desk.run("export QUORATE_PROFILE=$PWD/cluster/profile.yaml")
        wait_for_status(site.desk, "last rehearsal .* ago")
        users = site.desk.run("quorate user list")
        expect(re.search(r"^default +off", users, re.M), users)


def master_keys(desk: Host) -> set[str]:
    nodes = json.loads(desk.run("quorate encryption --json"))["nodes"]
    expect(all(node["encrypted"] for node in nodes), f"a node is not encrypted: {nodes}")
    return {node["master-key"] for node in nodes}


def joins_behind_a_firewall(site: Site) -> None:
    """Until the others can reach the new node, that node has no map. Backups must go on."""
    desk, fourth = site.desk, site.nodes[3]
    *preparation, install = sections()[ADD]
    for step in preparation:
        desk.run(step.command)
    fourth.run("ip rule add sport 7379 blackhole")
    fourth.run(install.command, until=lambda: "10.0.0.4" in desk.run("quorate node list"))
    wait_until(lambda: "LOADING" in desk.run("curl -sk https://10.0.0.4:8379/v1/cluster || true"),
               "the node says what it lacks", every=0.2)
    desk.run("quorate backup beside-firewall")
    fourth.run(f"ip rule del sport 7379 blackhole && {install.command}")


def later_tasks(directory: str) -> None:
    with new_site(directory, "tasks", True) as site:
        unpack_package(site)
        desk, first = site.desk, site.nodes[0]
        site.follow(SET_UP, CLIENTS, watched=False)
        old_keys, old_certificate = master_keys(desk), first.run("cat /etc/quorate/node.crt")
        site.follow(NEW_KEY, ROTATE, watched=False)
        wait_until(lambda: not old_keys & master_keys(desk), "each node has a new master key")
        site.follow(OLD_KEY, RENEW, watched=False)
        joins_behind_a_firewall(site)
        site.follow(*ADMINISTRATION, watched=False)
        expect(first.run("cat /etc/quorate/node.crt") != old_certificate, "the certificate is old")
        first.run("quorate install bundle && cmp renewed/node.key /etc/quorate/node.key")
        expect(desk.run("quorate node list").count(":8379") == 4, "the fourth node is a member")
        site.stranger.gets_nothing(site.nodes)

        said = desk.run("quorate clients kafka --user shop > shop.conf && kcat -F shop.conf -G shop"
                        " -X auto.offset.reset=earliest -c 1 -q greetings")
        expect("hello" in said, f"a limited user reads with the printed settings: {said}")
        desk.run("quorate ks create services")
        said = desk.run("quorate service run web port=80 drain=1ms -- "
                        "sh -c 'echo has $QUORATE_PROFILE.'")
        expect("has ." in said, f"a service inherits the profile: {said}")
        said = desk.run("quorate clients s3 --user shop")
        expect("AWS_SECRET" not in said, f"another user gets the profile's key: {said}")

        site.follow(LOST_PASSWORD, watched=False)
        desk.run("quorate user list", 1)
        desk.run(f"sed -i 's/^password: .*/password: {PASSWORD}/' cluster/profile.yaml")
        desk.run("quorate user set default on")
        first.run("quorate install bundle")
        users = desk.run("quorate user list")
        expect(re.search(r"^default +on", users, re.M), f"install has changed the users: {users}")


def wrong_installations(directory: str) -> None:
    with new_site(directory, "wrong", True) as site:
        unpack_package(site)
        desk, (first, second, third, fourth) = site.desk, site.nodes
        desk.run("quorate init n1 n2 n3 && quorate init n1 n2 n3 dir=other")
        before = desk.run("find cluster -type f | sort | xargs cat | md5sum")
        for command in "quorate init n1", "quorate init add n3":
            expect("not overwritten" in desk.run(command, 1), command)
        expect(desk.run("find cluster -type f | sort | xargs cat | md5sum") == before, "a change")
        expect(not desk.run("find cluster -type f -perm /077 ! -name '*.crt' ! -name quorate.yaml "
                            "! -name directory ! -name id"), "others can read a secret")

        def install(host: Host, bundle: str, status: int = 0) -> str:
            return host.run(f"quorate install {desk.home}/{bundle}", status)

        fourth.run("systemctl enable --now quorate")
        expect("data of another node" in install(fourth, "cluster/n3", 1), "a single node")
        expect("not an address of this host" in install(third, "cluster/n2", 1), "another host's")
        third.run("echo mine > /etc/quorate/master.key")
        expect("master.key exists" in install(third, "cluster/n2 --behind-nat", 1), "a foreign key")
        expect(sorted(os.listdir(f"{third.dir}/etc")) == ["master.key", "quorate.yaml"], "files")
        third.run("rm /etc/quorate/master.key")
        expect("n2:7379, n3:7379" in install(first, "cluster/n1"), "the absent hosts are named")
        for bundle in "cluster/n2", "other/n1":
            expect("data of another node" in install(first, bundle, 1), bundle)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda n: site.hosts[n].run_unattended(
                f"quorate install {desk.home}/cluster/n{n}"), (1, 2, 3)))
        desk.run("export QUORATE_PROFILE=$PWD/cluster/profile.yaml")
        wait_for_status(desk, "last complete backup .* ago")
        site.stranger.gets_nothing(site.nodes[:3])
        check_is_that_of_the_service(second)


def check_is_that_of_the_service(node: Host) -> None:
    check = f"QUORATE_TLS_CA=/absent quorate config check {CONFIG}"
    node.run(check)
    node.run("echo QUORATE_LOG_FILE=/tmp/log > /etc/default/quorate")
    expect("hides /tmp/" in node.run(check, 1), "PrivateTmp is not considered")
    node.run("echo QUORATE_LOG_FILE=/etc/quorate/log > /etc/default/quorate")
    expect("/etc/ read-only" in node.run(check, 1), "ProtectSystem is not considered")
    node.run("touch /var/backups/log; chown quorate /var/backups/log")
    node.run(f"ln -s /var/backups/log /etc/quorate/log; {check}")
    node.run("rm /etc/default/quorate")
    for fault, cure, named in (
            ("chown root /etc/quorate/master.key", "chown quorate /etc/quorate/master.key",
             "master.key"),
            ("echo 'QUORATE_NODE=\"3\"' > /etc/default/quorate", "rm /etc/default/quorate",
             "node 2"),
            ("chown -R root /var/lib/quorate/wal", "chown -R quorate /var/lib/quorate", "/wal"),
            ("echo QUORATE_S3=0.0.0.0:443 > /etc/default/quorate", "rm /etc/default/quorate",
             "443"),
            (f"mkdir /var/backups/objects; echo 'chunk-dir: /var/backups/objects' >> {CONFIG}",
             "chown quorate /var/backups/objects", "--chunk-dir")):
        node.run(f"systemctl stop quorate; {fault}")
        said = node.run(check, 1)
        expect(named in said, f"{fault}: {said}")
        node.run("systemctl enable --now quorate", 1)
        node.run(f"{cure}; {check} && systemctl enable --now quorate")
        wait_ready(node, True)


CASES = [
    ("five commands give a secured cluster with backups, whose clients outlive a kill -9",
     five_commands),
    ("a cluster from init grows, renews its credentials and gets a lost password back",
     later_tasks),
    ("a new cluster restores the scheduled backup with the files that init says to keep",
     all_hosts_are_lost),
    ("a failed first backup is reported, and the cluster is still secured", first_backup_fails),
    ("a host is reused, and gets its settings back after a purge of the package", host_is_reused),
    ("without systemd, the node starts by the printed command, also with IPv6", without_systemd),
    ("five founders form a cluster, also if the host of the backups comes last", five_founders),
    ("init and install overwrite nothing, run at once, and check as the service does",
     wrong_installations),
]
