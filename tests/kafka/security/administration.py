"""ACLs and SCRAM credentials: Kafka's own tools, the decision, and the audit log."""
import contextlib
import hashlib
import re

from lib.cluster import run_limited
from lib.kafka_wire import Error
from lib.patience import administer
from lib.report import Failed, expect, wait_until
from rights import errors_in
from sasl import PASSWORD, Refused, is_served, token

OPERATIONS = dict(enumerate(("all", "read", "write", "create", "delete", "alter", "describe",
                             "cluster-action", "describe-configs", "alter-configs",
                             "idempotent-write"), 2))
EVERY_OPERATION = "read write create delete alter describe describe-configs alter-configs"
ANY_BINDING = {"resource_type_filter": 1, "pattern_type_filter": 1, "operation": 1,
               "permission_type": 1}


def binding(principal, name, **other):
    """Allows reading a topic."""
    return {"resource_type": 2, "resource_name": name, "principal": principal, "host": "*",
            "operation": 3, "permission_type": 3} | other


def rights_on(c, topic):
    found = c.call("Metadata", 9, topics=[{"name": topic}], allow_auto_topic_creation=False,
                   include_topic_authorized_operations=True).topics[0]
    return "" if found.error_code else " ".join(
        name for bit, name in OPERATIONS.items() if found.topic_authorized_operations >> bit & 1)


def logs_in(cluster, user, mechanism, password):
    with contextlib.suppress(Refused), cluster.open_as(user, mechanism, password) as c:
        return is_served(c)
    return False


def decision(cluster):
    """The examples follow the manual's section "The decision"."""
    cluster.create_topic("sales.eu")
    administer(cluster, "role", "set", "clerk", "allow=write:topic:sales.*")
    administer(cluster, "role", "set", "barred", "deny=all:topic:sales.*")
    for number, (rules, wanted) in enumerate((
            ("", ""),
            ("allow=read:topic:sales", ""),
            ("allow=read:group:sales.eu", ""),
            ("allow=all:cluster", ""),
            ("allow=read:topic:sales.eu", "read describe"),
            ("allow=describe,alter-configs:topic:*", "describe describe-configs alter-configs"),
            ("allow=read,write:topic:sales* deny=write:topic:*", "read describe"),
            ("allow=read:topic:sales.eu deny=describe:topic:s*", ""),
            ("allow=read:topic:*:127.0.0.1", "read describe"),
            ("allow=read:topic:*:192.0.2.1", ""),
            ("allow=read:topic:* deny=all:topic:*:127.0.0.0/8", ""),
            ("role=clerk", "write describe"),
            ("role=reader", "read describe describe-configs"),
            ("role=writer", "read write describe describe-configs"),
            ("role=writer home=default", ""),
            ("~sales* +@all -@admin", ""),
            ("role=operator", "describe describe-configs"),
            ("role=admin", EVERY_OPERATION),
            ("role=admin role=barred", ""))):
        cluster.set_user(f"case{number}", "on", *rules.split())
        with cluster.open_as(f"case{number}") as c:
            got = rights_on(c, "sales.eu")
        expect(got == wanted, f"`{rules}` allows `{got}`, not `{wanted}`")
    expect("allow=read:topic:sales.eu" in cluster.quorate(
        "user", "explain", "case4", "kafka", "read", "topic", "sales.eu"), "explain has no rule")


def acl_command(cluster):
    def listed(*words):
        text = cluster.tool("AclCommand", "--list", *words)
        return sorted(re.findall(r"principal=(\S+), host=(\S+), operation=(\w+), "
                                 r"permissionType=(\w+)", text))

    cluster.create_topic("bills-eu")
    cluster.tool("AclCommand", "--add", "--allow-principal", "User:bill", "--producer",
                 "--topic", "bills-", "--resource-pattern-type", "prefixed")
    cluster.tool("AclCommand", "--add", "--allow-principal", "User:*", "--deny-principal",
                 "User:bill", "--deny-host", "127.0.0.1", "--operation", "Read",
                 "--topic", "bills-eu")
    cluster.set_user("guest", "on")
    with cluster.open_as("bill") as bill, cluster.open_as("guest") as guest:
        rights = rights_on(bill, "bills-eu"), rights_on(guest, "bills-eu")
        expect(rights == ("write create describe", "read describe"), f"the rights are {rights}")
        found = listed("--topic", "bills-eu", "--resource-pattern-type", "match",
                       "--principal", "User:bill")
        allowed = [("User:bill", "*", op, "ALLOW") for op in ("CREATE", "DESCRIBE", "WRITE")]
        expect(found == [*allowed, ("User:bill", "127.0.0.1", "READ", "DENY")], f"listed: {found}")
        cluster.tool("AclCommand", "--remove", "--force", "--topic", "bills-eu")
        rights = rights_on(bill, "bills-eu"), rights_on(guest, "bills-eu")
        expect(rights == ("write create describe", ""), f"after --remove, the rights are {rights}")
    rules = cluster.quorate("user", "get", "bill")
    expect("allow=write,create,describe:topic:bills-*" in rules, f"the rules are {rules}")


def bindings_round_trip(cluster):
    names = ["a b:c%41*", "*", "ünï", "x\nallow=all:cluster"]
    wanted = [binding("User:odd", name, resource_type=3, resource_pattern_type=pattern, host=host)
              for name in names for pattern in (3, 4) for host in ("*", "0:0:0:0:0:0:0:1")]
    own = ANY_BINDING | {"principal_filter": "User:odd"}
    with cluster.connect() as c:
        for _ in range(2):
            results = c.call("CreateAcls", 3, creations=wanted).results
            expect(not any(r.error_code for r in results), f"CreateAcls: {results}")
        found = sorted((r.resource_name, r.pattern_type, acl.host)
                       for r in c.call("DescribeAcls", 3, **own).resources for acl in r.acls)
        expect(found == sorted((b["resource_name"], b["resource_pattern_type"], b["host"])
                               for b in wanted), f"DescribeAcls has {found}")
        deleted = c.call("DeleteAcls", 3, filters=[own]).filter_results[0].matching_acls
        expect(len(deleted) == len(wanted) and not c.call("DescribeAcls", 3, **own).resources,
               f"DeleteAcls: {deleted}")
        results = c.call("CreateAcls", 3, creations=[
            binding("Group:g", "t"), binding("User:a b", "t"), binding("Role:admin", "t"),
            binding("User:odd", "t", host="example.com"), binding("User:odd", "t", operation=1),
            binding("User:odd", "t", resource_type=6), binding("User:odd", ""),
            *(binding("User:huge", f"topic-{i:030}") for i in range(1000))]).results
        accepted = [i for i, r in enumerate(results) if r.error_code != Error.INVALID_REQUEST]
        expect(not accepted, f"the bindings {accepted} are not refused")
    expect("huge" not in cluster.quorate("user", "list"), "a refused change has made a user")


def config_command_for_scram(cluster):
    def configs(*words):
        return cluster.tool("ConfigCommand", "--entity-type", "users", "--entity-name", "sam",
                            *words)

    configs("--alter", "--add-config", "SCRAM-SHA-512=[iterations=4500,password=first]")
    works = [logs_in(cluster, "sam", m, "first")
             for m in ("SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN")]
    expect(works == [True, False, False], f"SHA-512, SHA-256 and PLAIN work: {works}")
    expect("SCRAM-SHA-512=iterations=4500" in (text := configs("--describe")), text)
    with cluster.open_as("sam", "SCRAM-SHA-512", "first") as c:
        configs("--alter", "--delete-config", "SCRAM-SHA-512")
        expect(not is_served(c), "the connection outlives its credential")
    expect(not logs_in(cluster, "sam", "SCRAM-SHA-512", "first"), "a deleted credential works")


def upsertion(user, password):
    return {"name": user, "mechanism": 1, "iterations": 4096, "salt": "salt",
            "salted_password": hashlib.pbkdf2_hmac("sha256", password.encode(), b"salt", 4096)}


def other_ports_are_unaffected(cluster):
    """`alter` on the cluster is the highest right of Kafka."""
    cluster.create_topic("ledger-lines")
    cluster.add_user("chief", "allow=all:cluster", "allow=all:topic:*")
    cluster.add_user("banned", "role=admin")
    cluster.set_user("banned", "off")
    with cluster.open_as("chief") as c:
        results = c.call("AlterUserScramCredentials", 0, upsertions=[
            upsertion(user, "taken") for user in ("admin", "banned")]).results
    expect(not any(r.error_code for r in results), f"AlterUserScramCredentials: {results}")
    expect(not logs_in(cluster, "banned", "SCRAM-SHA-256", "taken"), "a user is on again")
    with cluster.node(1).client() as redis:
        for login in ("admin", "taken"), ("ledger-lines", "-"):
            expect(redis.call("AUTH", *login) != "OK", f"the Redis port accepts {login}")
    done = run_limited([cluster.binary, "topic", "list", *cluster.command_flags, "--node",
                        f"chief:{PASSWORD}@127.0.0.1:{cluster.node(1).admin_port}"])
    expect(done.returncode and "admin.read" in done.stderr, f"the admin port: {done}")


def rights_to_users(cluster):
    """Otherwise +admin.write could give itself the records, or take over another user."""
    requests = [("DescribeAcls", 3, ANY_BINDING), ("DescribeUserScramCredentials", 0, {}),
                ("CreateAcls", 3, {"creations": [binding("User:granted", "t")]}),
                ("DeleteAcls", 3,
                 {"filters": [ANY_BINDING | {"principal_filter": "User:granted"}]}),
                ("AlterUserScramCredentials", 0, {"upsertions": [upsertion("granted", "x")]})]
    for number, rules in enumerate((["+admin.read", "+admin.write"], ["+admin.users"])):
        cluster.set_user(f"steward{number}", "on", *rules)
        with cluster.open_as(f"steward{number}") as c:
            for api, version, fields in requests:
                errors = errors_in(c.call(api, version, **fields)) - {Error.NONE}
                wanted = set() if "+admin.users" in rules else {Error.CLUSTER_AUTHORIZATION_FAILED}
                expect(errors == wanted, f"{api} with {rules} has the errors {errors}")


def change_at_any_node(cluster):
    """A node without a replica of the metadata service may not change users."""
    administer(cluster, "settings", "paused=yes")  # or the rebalancer gives the node a replica
    joined = cluster.add_node()
    cluster.start()
    try:
        request = {"creations": [binding("User:remote", "t")]}
        result = cluster.call("CreateAcls", 3, at=joined, **request).results[0]
        expect(result.error_code == Error.NOT_CONTROLLER, f"node {joined.id} answers {result}")
        controller = cluster.call("Metadata", 9, at=joined, topics=[]).controller_id
        result = cluster.call("CreateAcls", 3, at=cluster.node(controller), **request).results[0]
        expect(not result.error_code, f"the controller answers {result}")
        with cluster.open_as("remote", at=joined) as c:
            expect(is_served(c), "the new user is unknown there")
    finally:
        joined.terminate()


def audit_log(cluster):
    secrets = ["mistyped-password", token("audited", -10), "c2FsdA"]  # the last is the salt
    cluster.add_user("audited", "allow=all:topic:audited", "allow=all:group:*",
                     "allow=alter,alter-configs:cluster")
    seen = cluster.audit_events()
    for mechanism, secret in (("PLAIN", secrets[0]), ("SCRAM-SHA-512", secrets[0]),
                              ("OAUTHBEARER", secrets[1])):
        expect(not logs_in(cluster, "audited", mechanism, secret), f"{mechanism} accepts {secret}")
    with cluster.open() as c:
        is_served(c)
    topic = {"resource_type": 2, "resource_name": "audited"}
    with cluster.open_as("audited") as c:
        c.call("CreateTopics", 7, timeout_ms=30000, topics=[
            {"name": "audited", "num_partitions": 1, "replication_factor": -1}])
        c.call("IncrementalAlterConfigs", 1, resources=[
            topic | {"configs": [{"name": "retention.ms", "value": "60000"}]}])
        cluster.produce("audited", 0, ["x"])
        cluster.commit("a topic=b", "audited", {0: 1})
        c.call("OffsetDelete", 0, group_id="a topic=b",
               topics=[{"name": "audited", "partitions": [{}]}])
        cluster.commit("a topic=b", "audited", {0: 1})
        c.call("DeleteGroups", 2, groups_names=["a topic=b"])
        c.call("DeleteTopics", 5, topic_names=["audited", 'no "right"\n\x1b'], timeout_ms=30000)
        c.call("CreateAcls", 3, creations=[binding("User:new", "orders")])
        c.call("DeleteAcls", 3, filters=[ANY_BINDING | {"principal_filter": "User:new"}])
        c.call("AlterUserScramCredentials", 0, upsertions=[upsertion("new", "x")])
        c.call("AlterClientQuotas", 1, entries=[{
            "entity": [{"entity_type": "user", "entity_name": "new"}],
            "ops": [{"key": "consumer_byte_rate", "value": 1000}]}])
    wanted = [
        ("refused", "audited", "login"), ("refused", "audited", "login"),
        ("refused", None, "token"), ("refused", "default", "Metadata"),
        ("admin", "audited", "CreateTopics audited partitions=1"),
        ("admin", "audited", "IncrementalAlterConfigs audited retention.ms=60000"),
        ("admin", "audited", 'OffsetDelete "a topic=b" topic=audited partitions=1'),
        ("admin", "audited", 'DeleteGroups "a topic=b"'),
        ("refused", "audited", "delete:topic:no%20%22right%22%0a%1b"),
        ("admin", "audited", "DeleteTopics audited"),
        ("admin", "audited", "CreateAcls user new allow=read:topic:orders"),
        ("admin", "audited", "DeleteAcls user new noallow=read:topic:orders"),
        ("admin", "audited", "AlterUserScramCredentials user new $***"),
        ("admin", "audited", "AlterClientQuotas user new quota=fetch:1000")]
    events = [e for e in cluster.audit_events() if e not in seen]
    found = [(e["event"], e.get("user"), e.get("what")) for e in events]
    expect(found == wanted, f"the log has {found}")
    expect(all(e["from"].startswith("127.0.0.1") for e in events), f"addresses: {events}")
    expect(all(e["result"] == "OK" for e in events if e["event"] == "admin"), f"results: {events}")
    text = repr(events) + cluster.node(1).log()
    expect(not any(secret in text for secret in secrets), "a log has a secret")


def restart(cluster):
    cluster.create_topic("kept")
    cluster.add_user("keeper", "allow=read:topic:kept")
    with cluster.connect() as c:
        c.call("CreateAcls", 3, creations=[binding("User:*", "kept", permission_type=2)])
    cluster.kill_all()
    for node in cluster.nodes:
        if not node.joins:
            node.start()

    def rights():
        with contextlib.suppress(OSError), cluster.open() as c:
            if is_served(c):
                raise Failed("a starting node serves a client without a login")
        with contextlib.suppress(OSError), cluster.open_as("keeper", "SCRAM-SHA-512") as c:
            return rights_on(c, "kept")
        return None

    wait_until(lambda: rights() is not None, "the user logs in again", 0.01)
    cluster.wait_ready()  # until then a saved map, which may lack the last binding, can decide
    found = rights()
    expect(found == "describe", f"the user has the rights `{found}`")


CASES = [
    ("bindings, roles and command rules decide as the manual says", decision),
    ("AclCommand adds, lists and removes bindings", acl_command),
    ("a binding is described as it was created, or refused", bindings_round_trip),
    ("ConfigCommand sets, describes and deletes a SCRAM credential", config_command_for_scram),
    ("Kafka's rights and credentials count on no other port", other_ports_are_unaffected),
    ("of the command rules, only +admin.users reaches ACLs and credentials", rights_to_users),
    ("the audit log has each refusal and change, and no secret", audit_log),
]
