#!/usr/bin/env python3
"""The pages on set-up, security, migration and containers, word for word, on hosts of their own.
Between the steps, a host without credentials tries all ports. Then the tools run on the cluster."""
import json
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import bundles
from hosts import PASSWORD, Host
from lib.cluster import REDIS_PORT
from lib.report import expect, run_cases, wait_until
from pages import SOURCE, sections
from sites import NODE, new_site, obstacle, wait_ready

SETTINGS = "1. Create the cluster secret and the settings"
CERTIFICATES = "2. Install TLS certificates"
START = ["3. Start the nodes", "4. Create users"]
RESTART = "Restart the nodes one by one"
AT_REST = ["Enable the audit log", "Enable encryption"]
JOIN = "Join with a token"
OPTIONAL_TLS, REQUIRED_TLS = "Accept both kinds of connection", "Require TLS"
IMPORT_USERS, COPY, SWITCH = "1. Create the users", "2. Copy the data", "3. Switch"
SENTINEL = "If Sentinel monitors the source"
FILES = ["Dump files", "Append-only files"]
EXPORT, CONTAINERS = "Export to Redis", "Docker"
FOLLOWED = {*bundles.FOLLOWED, SETTINGS, CERTIFICATES, *START, JOIN, *AT_REST, RESTART,
            OPTIONAL_TLS, REQUIRED_TLS, IMPORT_USERS, COPY, SWITCH, SENTINEL, *FILES,
            EXPORT, CONTAINERS}


def tools_work(desk: Host, name: str, login: str) -> None:
    """On a keyspace called `name`, in which the greeting of the manual ends up."""
    def quorate(words: str, says: str = "") -> str:
        said = desk.run(f"quorate {words} {login}")
        expect(says in said, f"quorate {words} {login}: {said}")
        return said

    quorate(f"export {name}.rdb {NODE}", "1 key")
    quorate(f"ks create {name} {NODE}")
    quorate(f"feed {name} until=now {NODE}")
    quorate(f"import {name}.rdb --to 10.0.0.3:6379 --keyspace {name} --dir import", "1 key")
    wait_until(lambda: "greeting" in quorate(f"feed {name} after=0 until=now {NODE}"), "the feed")
    desk.run("""echo '{"steps":[{"name":"pay","do":"pay"}]}' >saga.json""")
    quorate(f"saga define order saga.json keyspace={name} {NODE}")
    quorate(f"saga start order id=first keyspace={name} {NODE}", "first")
    quorate(f"backup {name}-copy {NODE}", "all keyspaces")
    quorate(f"ks drop {name} --yes {NODE}")
    quorate(f"restore {name}-copy {name} {NODE}", "libraries: 1")
    quorate(f"saga show first keyspace={name} {NODE}", "order")


def page_works(desk: Host, keyspace: str, login: str, form: str) -> None:
    """The requests of web/src/api.ts. tests/operations/web runs the page itself in a browser."""
    origin = "https://10.0.0.2:8379"
    curl = f"curl -sSf --cacert certs/ca.crt {login} -H 'X-Quorate: page' -H 'Origin: {origin}'"
    expect("<title>" in desk.run(f"{curl} {origin}/ | grep -o '<title>'"), "the page is served")
    survey = json.loads(desk.run(f"{curl} {origin}/v1/survey"))
    expect(len(survey["nodes"]) == 4, f"the survey: {survey}")
    reply = desk.run(f"{curl} -d 'keyspace={keyspace}{form}&requests=GET%20greeting%0d%0a' "
                     f"{origin}/v1/redis")
    expect("hello" in reply, f"the page reads the restored key: {reply}")


def with_tls(directory: str) -> None:
    with new_site(directory, "tls", True) as site:
        site.follow(SETTINGS, CERTIFICATES, *AT_REST, *START)
        expect(len(site.master_keys()) == 3, "each node has its own master key")
        site.follow(JOIN, watched=False)
        site.stranger.gets_nothing(site.nodes)
        site.expect_members(4)
        expect(site.stranger.visits > 5, f"the stranger came {site.stranger.visits} times")
        desk = site.desk
        tools_work(desk, "bypassword", "--user admin")
        page_works(desk, "bypassword", f"-u admin:{PASSWORD}", f"&user=admin&password={PASSWORD}")
        tools_work(desk, "bycertificate", "--tls-cert certs/admin.crt --tls-key certs/admin.key")
        page_works(desk, "bycertificate", "--cert certs/admin.crt --key certs/admin.key", "")


def without_tls(directory: str) -> None:
    with new_site(directory, "plain", False) as site:
        site.follow(SETTINGS, *START, JOIN)
        site.follow(RESTART, watched=False)
        site.expect_members(4)
        expect(site.stranger.visits > 5, f"the stranger came {site.stranger.visits} times")
        tools_work(site.desk, "bypassword", "--user admin")


def secured_while_running(directory: str) -> None:
    with new_site(directory, "later", False) as site:
        site.follow(SETTINGS, *START, CERTIFICATES, OPTIONAL_TLS, *AT_REST, watched=False)
        site.tls = True
        site.follow(RESTART, watched=False)
        site.stranger.gets_nothing(site.nodes)
        for tls in (False, True):
            site.tls = tls
            expect(site.redis("GET greeting") == "hello", f"a client with TLS={tls} is served")
        site.follow(REQUIRED_TLS, RESTART, watched=False)
        site.stranger.tls = True
        site.stranger.gets_nothing(site.nodes)
        expect(len(site.master_keys()) == 3, "each node has its own master key")
        expect(site.redis("GET greeting") == "hello", "the key has survived")
        plain = site.desk.run("redis-cli -h 10.0.0.2 --raw PING || true")
        expect("TLS" in plain, f"a plain client is told to use TLS: {plain}")


def migration(directory: str) -> None:
    with new_site(directory, "migration", True) as site:
        source = site.hosts[SOURCE]

        def has_arrived() -> bool:
            return site.redis("GET moved") == "yes"

        def imports(heading: str) -> None:
            site.redis("FLUSHALL")
            site.follow(heading, watched=False)
            expect(has_arrived(), f"the key is missing after {heading}")

        # The source writes its files to the directory in which the page imports them.
        source.start(f"redis-server --dir {site.desk.home} --appendonly yes --appendfsync always "
                     "--protected-mode no --repl-diskless-sync-delay 0", REDIS_PORT)
        source.run("redis-cli SET moved yes && redis-cli SAVE")
        site.follow(SETTINGS, CERTIFICATES, *START, IMPORT_USERS, COPY, watched=False,
                    until=has_arrived)
        source.run("redis-cli SET late yes")
        site.follow(SWITCH, watched=False)
        expect(site.redis("GET late") == "yes", "the switch brings the last write")

        source.run("redis-cli CLIENT UNPAUSE")
        source.run(f"echo 'sentinel monitor mymaster {source.address} 6379 1' >sentinel.conf")
        source.start("redis-server sentinel.conf --sentinel", 26379)
        wait_until(lambda: source.run("redis-cli --raw PUBSUB NUMSUB __sentinel__:hello")
                   .split()[-1] == "1", "the Sentinel monitors the source", every=0.2)
        for heading in (SENTINEL, *FILES):
            imports(heading)

        site.desk.run(f"quorate ks create orders {NODE} --user admin")
        site.follow(EXPORT, watched=False)
        for name, keys in (("default", 2), ("orders", 0)):
            said = site.desk.run(f"redis-check-rdb {name}.rdb")
            expect(f" {keys} keys read" in said, f"{name}.rdb: {said}")


def containers(directory: str) -> None:
    with new_site(directory, "containers", False) as site:
        site.follow(CONTAINERS, watched=False)
        for node in site.nodes[:3]:
            wait_ready(node, False)
        site.desk.run("redis-cli -h n1 SET greeting hello")
        expect("hello" in site.desk.run("redis-cli -h n3 GET greeting"), "n3 lacks the key")


def every_step_is_followed(_: str) -> None:
    expect(set(sections()) == FOLLOWED, f"only one side has {set(sections()) ^ FOLLOWED}")


CASES = [
    ("every step of the pages belongs to a case", every_step_is_followed),
    *bundles.CASES,
    ("the manual with TLS: closed after every step, and the tools work", with_tls),
    ("the manual without TLS: closed after every step, and the tools work", without_tls),
    ("a running cluster gets TLS, an audit log and encryption", secured_while_running),
    ("the migration from Redis, its files and a Sentinel's master, and the export", migration),
    ("the commands for containers form a cluster", containers),
]

if __name__ == "__main__":
    bundles.install_clients()  # while the package registry is in reach
    obstacle()
    run_cases("manual", CASES)
