"""What an operator sees of transactions, and how one is aborted."""
import re

from steps import new_topic, stable_offset

from lib.cluster import run_limited
from lib.kafka import java, output_of
from lib.kafka_txn import PATIENT_MS, Producer, answered, committed_values, describe
from lib.kafka_wire import Error
from lib.report import expect, wait_until
from lib.topics import equal


def descriptions(cluster):
    t = new_topic(cluster, partitions=3)
    idle, busy = Producer(cluster, f"{t}-idle"), Producer(cluster, f"{t}-busy")
    cluster.produce(t, 2, ["plain"])
    for partition in 2, 0:
        busy.write(t, ["value"], partition)

    def names(**filters):
        reply = answered(lambda: cluster.call("ListTransactions", 2, **filters))
        equal(reply.error_code, Error.NONE)
        return sorted(each.transactional_id for each in reply.transaction_states
                      if each.transactional_id.startswith(f"{t}-"))

    found = describe(cluster, busy.name)
    equal((found.transaction_state, found.producer_id, found.transaction_timeout_ms,
           [(each.topic, each.partitions) for each in found.topics]),
          ("Ongoing", busy.id, PATIENT_MS, [(t, [0, 2])]))
    equal(describe(cluster, idle.name).transaction_start_time_ms, -1)
    equal(describe(cluster, "absent").error_code, Error.TRANSACTIONAL_ID_NOT_FOUND)
    equal([names(), names(state_filters=["Ongoing"]), names(producer_id_filters=[idle.id]),
           names(transactional_id_pattern=".*idle"), names(duration_filter=PATIENT_MS)],
          [[busy.name, idle.name], [busy.name], [idle.name], [idle.name], []])
    wait_until(lambda: names(duration_filter=1) == [busy.name], "the open one has an age")
    equal(cluster.call("ListTransactions", 2, state_filters=["Dead", "x"]).unknown_state_filters,
          ["x"])
    equal(cluster.call("ListTransactions", 2, transactional_id_pattern="(").error_code,
          Error.INVALID_REGULAR_EXPRESSION)
    active, = cluster.call("DescribeProducers", 0, topics=[
        {"name": t, "partition_indexes": [2]}]).topics[0].partitions[0].active_producers
    equal((active.producer_id, active.current_txn_start_offset), (busy.id, 1))
    busy.commit()


def forced_marker(cluster):
    t = new_topic(cluster)
    p = Producer(cluster, t)
    p.write(t, ["stuck"])

    def mark(**fields):
        marker = {"producer_id": p.id, "producer_epoch": p.epoch,
                  "topics": [{"name": t, "partition_indexes": [0]}]} | fields
        reply = cluster.call("WriteTxnMarkers", 1, markers=[marker])
        return reply.markers[0].topics[0].partitions[0].error_code

    equal([mark(transaction_result=True), mark(producer_epoch=7), mark(producer_id=1)],
          [Error.INVALID_REQUEST, Error.INVALID_PRODUCER_EPOCH, Error.INVALID_TXN_STATE])
    equal((mark(), stable_offset(cluster, t)), (Error.NONE, 2))
    equal(p.try_send(t, ["more"]), Error.INVALID_TXN_STATE)
    p.abort()
    p.write(t, ["next"])
    p.commit()
    equal(committed_values(cluster, t), ["next"])


def kafkas_tool(cluster):
    t = new_topic(cluster)

    def tool(*words):
        return output_of(run_limited(java("TransactionsCommand", "--bootstrap-server",
                                          cluster.bootstrap(), *words)))

    Producer(cluster, t).write(t, ["first"])
    expect(re.search(rf"^{t}\s.*Ongoing", found := tool("list"), re.MULTILINE), found)
    expect(f"{t}-0" in (found := tool("describe", "--transactional-id", t)), found)
    expect(t not in (found := tool("find-hanging", "--broker-id", 1,
                                   "--max-transaction-timeout", 0)), found)
    tool("abort", "--topic", t, "--partition", 0, "--start-offset", 0)
    equal(stable_offset(cluster, t), 2)
    Producer(cluster, t).write(t, ["second"])
    tool("forceTerminateTransaction", "--transactionalId", t)
    equal((stable_offset(cluster, t), committed_values(cluster, t)), (4, []))


def metrics(cluster):
    t, node = new_topic(cluster), cluster.node(1)
    p = Producer(cluster, t)

    def wait_for(**wanted):
        def now():
            return {name: node.metric(f"kafka_transactions_{name}") for name in wanted}

        wait_until(lambda: now() == wanted, lambda: f"{wanted}: {now()}", 0.1)

    p.write(t, ["value"])
    wait_for(open=1, committed_total=0, aborted_total=0)
    wait_until(lambda: node.metric("kafka_oldest_transaction_seconds"), "it has an age", 0.1)
    p.commit()
    for _ in range(2):
        p.write(t, ["value"])
        p.abort()
    wait_for(open=0, committed_total=1, aborted_total=2)
    equal(node.metric("kafka_oldest_transaction_seconds"), 0)


ON_A_NEW_NODE = [("metrics count open, committed and aborted transactions", metrics)]
CASES = [
    ("transactions and their producers are described and listed", descriptions),
    ("WriteTxnMarkers aborts in one partition, and commits nothing", forced_marker),
    ("Kafka's TransactionsCommand lists, describes and aborts", kafkas_tool),
]
