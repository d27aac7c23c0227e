#!/usr/bin/env python3
"""Access control: which hosts are served, and that no path skips the check of a user's rules.

    tests/crossing/access/run.py [anonymous] [users] [logins] [routes] [etcd] [kafka]
        [CONFIGURATION...]"""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
sys.path += [f"{sys.path[0]}/{name}" for name in ("crossing/differential", "kafka/security")]
import anonymous
import etcd_api
import rights
import user_logins
import users
from calls import WRAPPERS, calls_of, unknown_wrappers
from canaries import PASSWORD
from lib.cluster import LONG_ELECTION_TIMEOUT, LONG_REQUEST_TIMEOUT, Cluster
from lib.commands import read_table
from lib.etcd import EtcdApiCluster
from lib.keyspaces import CONFIGURATIONS, Keyspace
from lib.namespaces import in_namespaces
from lib.patience import administer
from lib.report import Skip, Suite, expect, run
from matrix import Matrix
from routes import check_hot_keys, check_hot_keys_of_keyspaces, check_routes

FLAGS = ["--memory", "256MB", *LONG_REQUEST_TIMEOUT, *LONG_ELECTION_TIMEOUT]
PARTS = ["anonymous", "users", "logins", "routes", "etcd", "kafka",
         *(each.name for each in CONFIGURATIONS)]
WANTED = sys.argv[1:] or PARTS
FAULTS_SHOWN = 20


def expect_none(faults: list[str]) -> None:
    expect(not faults, "\n    ".join([f"{len(faults)} faults", *faults[:FAULTS_SHOWN]]))


def working_wrappers(keyspace: Keyspace) -> set[str]:
    """These must read an allowed key there: a wrapper that refuses everything proves nothing."""
    everywhere = {"plain", "page", "at", "q.explain"}
    if keyspace.name == "single":
        return everywhere | {wrapper.name for wrapper in WRAPPERS}
    if keyspace.name == "ledger":
        return everywhere | {"fcall", "agent plain", "agent multi", "agent fcall"}
    return everywhere


def check_rules(suite: Suite, cluster: Cluster) -> None:
    keyspaces = [Keyspace(cluster, each.name, each) for each in CONFIGURATIONS
                 if each.name in WANTED or ("routes" in WANTED and not each.is_partitioned)]
    administer(cluster, "user", "set", "operator", "on", "role=operator", f">{PASSWORD}")
    with cluster.node(1).client() as client:
        table = read_table(client)
    expect(not unknown_wrappers(table), f"calls.py lacks the wrappers {unknown_wrappers(table)}")
    calls = calls_of(table)
    for keyspace in (each for each in keyspaces if each.name in WANTED):
        with suite.case(f"{keyspace.name}: no command reaches a key outside the user's rules"):
            matrix = Matrix(keyspace, table, calls)
            matrix.run()
            suite.say(f"{matrix.sent} calls of {len(table)} commands")
            expect_none(matrix.faults)
            idle = working_wrappers(keyspace) - matrix.working
            expect(not idle, f"{idle} do not read an allowed key")
    if "routes" in WANTED:
        with suite.case("no admin route serves a user who lacks its right"):
            expect_none(check_routes(cluster, keyspaces))
        with suite.case("a hot key is named only to users who may read it"):
            check_hot_keys(cluster)
        with suite.case("a hot key of another keyspace needs the right to that keyspace"):
            check_hot_keys_of_keyspaces(cluster)


def check_users(suite: Suite) -> None:
    with Cluster(os.path.join(suite.dir, "users"), 1, ["--memory", "128MB"]) as cluster:
        cluster.start()
        administer(cluster, "user", "set", "first", "off")
        with suite.case("rules may name the commands of Redis that are refused here"):
            users.rules_name_refused_commands(cluster)
        with suite.case("CLIENT KILL USER ends the connections of that user alone"):
            users.client_kill_user(cluster)
        with suite.case("no user escapes a quota by another path or by changing it"):
            users.quota_holds(cluster)
        with suite.case("a monitor with limited rights outlives a change of users"):
            users.monitor_outlives_a_change_of_users(cluster)
        with suite.case("a name or rules that are too long are refused"):
            users.long_texts_are_refused(cluster)
    with (suite.case("a user who loses a channel during a long SUBSCRIBE gets no message"),
          Cluster(os.path.join(suite.dir, "subscribe"), 1, ["--memory", "1GB"]) as cluster):
        cluster.start()
        users.channel_is_lost_during_a_subscribe(cluster)
    with (suite.case("a tracking client without a login learns no key names once there are users"),
          Cluster(os.path.join(suite.dir, "tracking"), 1, ["--memory", "128MB"]) as cluster):
        cluster.start()
        users.tracking_ends_without_a_login(cluster)
    with (suite.case("a restart brings back no dropped user and no old password"),
          Cluster(os.path.join(suite.dir, "restart"), 3, ["--memory", "128MB"]) as cluster):
        cluster.start()
        users.restart_without_quorum(cluster)


def body(suite: Suite) -> None:
    expect(set(WANTED) <= set(PARTS), f"there are: {PARTS}")
    for claim, case in anonymous.CASES if "anonymous" in WANTED else ():
        with suite.case(claim):
            if no_namespaces:
                raise Skip(no_namespaces)
            case(suite.dir)
    if "users" in WANTED:
        check_users(suite)
    if "logins" in WANTED:
        with suite.case("each kind of user logs in by each of its credentials at each node"):
            expect_none(user_logins.check_logins(suite.dir))
    if "etcd" in WANTED:
        with (suite.case("no RPC of the etcd API serves a user who lacks its right"),
              EtcdApiCluster(os.path.join(suite.dir, "etcd"), 1, FLAGS) as cluster):
            cluster.start()
            expect_none(etcd_api.check_rpcs(cluster))
    if "kafka" in WANTED:
        with suite.case("no Kafka API serves a user who lacks its right"):
            expect_none(rights.check_apis(suite.dir, suite.say))
    if set(WANTED) - {"anonymous", "users", "logins", "etcd", "kafka"}:
        with Cluster(os.path.join(suite.dir, "rules"), 4, FLAGS, extra_ports=1) as cluster:
            cluster.start()
            check_rules(suite, cluster)


if __name__ == "__main__":
    no_namespaces = in_namespaces("net") if "anonymous" in WANTED else None
    if "anonymous" in WANTED and not no_namespaces:
        anonymous.network()
    run("access", body)
