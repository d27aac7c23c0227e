"""The classic protocol, by raw requests. Each case has a topic with the name of its group."""
from types import SimpleNamespace

from lib.kafka_wire import Error
from lib.report import wait_until
from members import (
    Classic,
    ask,
    commit,
    describe,
    finish_rebalance,
    form_group,
    has_error,
    needs_quorate,
    same,
    setting,
)


def versions(cluster, name):
    for version in range(10):
        m = Classic(cluster, f"{name}-{version}")
        m.begin_join(version)
        m.end_join()
        same((m.generation, m.joined.leader, m.joined.protocol_name), (1, m.id, "range"))
        same(m.joined.members[0].metadata, m.join_fields()["protocols"][0]["metadata"])
        m.begin_sync(min(version, 5))
        same(m.end().assignment, m.id.encode())
        same(m.heartbeat(min(version, 4)), Error.NONE)
        group = describe(cluster, m.group, min(version, 6))
        same((group.group_state, group.protocol_type, group.protocol_data),
             ("Stable", "consumer", "range"))
        shown, = group.members
        same((shown.member_id, shown.client_id, shown.client_host, shown.member_assignment),
             (m.id, "test", "/127.0.0.1", m.id.encode()))
        has_error(m.ask("LeaveGroup", min(version, 5), group_id=m.group, member_id=m.id,
                        members=[{"member_id": m.id}]), Error.NONE)
        same(describe(cluster, m.group).group_state, "Empty")
        same(m.heartbeat(min(version, 4)), Error.UNKNOWN_MEMBER_ID)


def fencing(cluster, name):
    first, = form_group(Classic(cluster, name))
    second = Classic(cluster, name)
    same(commit(cluster, name, name, 1), Error.UNKNOWN_MEMBER_ID, "an outsider's commit")
    second.begin_join()
    first.await_rebalance()
    same(first.commit(2), Error.NONE, "a commit before the member joins again")
    first.begin_join()
    finish_rebalance([first, second])
    same(second.joined.members, [], "what a follower learns of the members")
    first.generation -= 1
    same((first.commit(3), first.heartbeat()), (Error.ILLEGAL_GENERATION,) * 2)
    same((second.leave(), second.leave()), (Error.NONE, Error.UNKNOWN_MEMBER_ID))
    same(second.commit(4), Error.UNKNOWN_MEMBER_ID)
    same(cluster.committed_offsets(name, name), {0: 2})


def static(cluster, name):
    members = form_group(Classic(cluster, name, "a"), Classic(cluster, name, "b"))
    successors = [Classic(cluster, name, old.instance) for old in members]
    for old, new in zip(members, successors, strict=True):
        new.begin_join()
        new.end_join()
        same((new.generation, new.joined.skip_assignment), (old.generation, old is members[0]))
        new.begin_sync()
        same(new.end().assignment, old.id.encode(), "the successor's assignment")
        same((old.heartbeat(), old.commit(1)), (Error.FENCED_INSTANCE_ID,) * 2)
    successors[0] = unaware = Classic(cluster, name, "a")
    unaware.begin_join(version=8)
    unaware.end_join()
    same((unaware.joined.leader == unaware.id, unaware.joined.members), (False, []),
         "a leader that does not know skip_assignment")
    same([m.heartbeat() for m in successors], [Error.NONE] * 2)
    same(Classic(cluster, name, "b").leave(), Error.NONE, "a removal by instance id")
    same(successors[0].heartbeat(), Error.REBALANCE_IN_PROGRESS)


def fenced_requests(cluster, name):
    """Each request of a member carries its whole identity, and each partition gets the error."""
    topics = [name, f"{name}-other"]
    cluster.create_topic(topics[1], 2)
    old, = form_group(Classic(cluster, name, "a"))
    new = Classic(cluster, name, "a")
    new.begin_join()
    new.end_join()
    for identity, generation, error in (
            (old.identity(), new.generation, Error.FENCED_INSTANCE_ID),
            (new.identity(), new.generation - 1, Error.ILLEGAL_GENERATION),
            (Classic(cluster, name).identity() | {"member_id": "nobody"}, new.generation,
             Error.UNKNOWN_MEMBER_ID)):
        for api, version in ("SyncGroup", 4), ("Heartbeat", 4):
            has_error(new.ask(api, version, generation_id=generation, **identity), error)
        partitions = [{"partition_index": p, "committed_offset": 1} for p in (0, 1)]
        errors = new.ask("OffsetCommit", 8, pick=errors_of_commit, **identity,
                         generation_id_or_member_epoch=generation,
                         topics=[{"name": topic, "partitions": partitions} for topic in topics])
        same(errors.all, [error] * 4, "the errors of a commit")
    same([cluster.committed_offsets(name, topic) for topic in topics], [{}, {}])


def errors_of_commit(reply):
    errors = [p.error_code for topic in reply.topics for p in topic.partitions]
    return SimpleNamespace(error_code=errors[0], all=errors)


def expiry(cluster, name):
    stays, silent = form_group(Classic(cluster, name), Classic(cluster, name, session_ms=6000))
    stays.await_rebalance()
    same(silent.commit(1), Error.UNKNOWN_MEMBER_ID)
    form_group(stays)
    same(len(stays.joined.members), 1)


def slow_member(cluster, name):
    """The rebalance outlasts the session of the member that waits in JoinGroup."""
    slow, = form_group(Classic(cluster, name, rebalance_ms=7000))
    waits = Classic(cluster, name, session_ms=6000, rebalance_ms=7000)
    form_group(waits)
    same([m.member_id for m in waits.joined.members], [waits.id])
    same(slow.heartbeat(), Error.UNKNOWN_MEMBER_ID)


def initial_delay(cluster, name):
    members = [Classic(cluster, name) for _ in range(3)]
    with setting(cluster, "group.initial.rebalance.delay.ms", 600000):
        for m in members[:2]:
            m.begin_join()
        wait_until(lambda: len(describe(cluster, name).members) == 2, "two members wait")
    same(describe(cluster, name).group_state, "PreparingRebalance")
    members[2].begin_join()  # with the default delay again
    finish_rebalance(members)
    same([m.generation for m in members], [1] * 3)


def any_broker(cluster, name):
    needs_quorate(cluster)
    coordinator = cluster.coordinator(name)
    first, = form_group(Classic(cluster, name))
    second = Classic(cluster, name)
    at = dict(zip((first, second), (n for n in cluster.nodes if n is not coordinator), strict=True))
    second.begin_join(at=at[second])
    first.await_rebalance()
    first.begin_join(at=at[first])
    finish_rebalance([first, second], at.get)
    errors = [Error.NONE, Error.NOT_COORDINATOR, Error.NOT_COORDINATOR]
    wait_until(lambda: errors == sorted(
        cluster.call("Heartbeat", 4, at=node, generation_id=first.generation,
                     **first.identity()).error_code for node in cluster.nodes),
        "only the coordinator takes a heartbeat")


def refusals(cluster, name):
    form_group(Classic(cluster, name))
    new = Classic(cluster, name)
    for change, error in (({"session_timeout_ms": 5999}, Error.INVALID_SESSION_TIMEOUT),
                          ({"session_timeout_ms": 1800001}, Error.INVALID_SESSION_TIMEOUT),
                          ({"group_id": ""}, Error.INVALID_GROUP_ID),
                          ({"member_id": "nobody"}, Error.UNKNOWN_MEMBER_ID),
                          ({"protocols": []}, Error.INCONSISTENT_GROUP_PROTOCOL),
                          ({"protocol_type": "connect"}, Error.INCONSISTENT_GROUP_PROTOCOL),
                          (new.join_fields("other"), Error.INCONSISTENT_GROUP_PROTOCOL)):
        has_error(new.ask("JoinGroup", 9, **new.join_fields() | change), error)
    same(describe(cluster, name).group_state, "Stable")


def limits(cluster, name):
    needs_quorate(cluster)
    m = Classic(cluster, name)
    large = [{"name": "range", "metadata": bytes(16 << 20)}]
    for change, error in (({"group_id": "g" * 513}, Error.INVALID_GROUP_ID),
                          ({"group_instance_id": "i" * 513}, Error.INVALID_REQUEST),
                          ({"protocols": large}, Error.MESSAGE_TOO_LARGE)):
        has_error(m.ask("JoinGroup", 3 if "protocols" in change else 9,
                        **m.join_fields() | change), error)
    large[0]["metadata"] = bytes(3 << 20)
    m.begin("JoinGroup", 3, None, m.join_fields() | {"protocols": large})
    m.end_join()
    same(len(m.joined.members[0].metadata), 3 << 20)
    for node in cluster.nodes:
        reply = cluster.call("DescribeGroups", 5, at=node, groups=[name] * 25)
        same({g.error_code for g in reply.groups}, {Error.NONE, Error.MESSAGE_TOO_LARGE})
    same(m.leave(), Error.NONE)
    with setting(cluster, "group.min.session.timeout.ms", 100):
        has_error(m.ask("JoinGroup", 9, **Classic(cluster, name, session_ms=100).join_fields()),
                  Error.MEMBER_ID_REQUIRED)
    has_error(ask(cluster, name, "FindCoordinator", 3, key=name, key_type=9), Error.INVALID_REQUEST)


CASES = [
    ("classic: each version joins, syncs, describes and leaves", versions),
    ("classic: an old generation and a former member are fenced", fencing),
    ("classic: a static member restarts without a rebalance and fences its predecessor", static),
    ("classic: a stale identity gets its error in each API and for each partition",
     fenced_requests),
    ("classic: a silent member expires", expiry),
    ("classic: a rebalance ends without a member that does not join", slow_member),
    ("classic: the first rebalance waits for further members", initial_delay),
    ("classic: any broker forwards a rebalance, but no heartbeat", any_broker),
    ("classic: a bad join is refused and disturbs nobody", refusals),
    ("classic: requests and responses have limits", limits),
]
