#!/usr/bin/env python3
"""Kafka's clients and their own tests, on three nodes. Words select cases, as in
`tests/kafka/compat/run.py kafkajs`. With SERVER=kafka they run on Kafka itself."""
import contextlib
import os
import shutil
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import clients
import definitions
import differential
import differential_share
import differential_txn
import franz
import group_tool
import mirror
import schemas
import sequences
import streams
import verifiable

from lib.kafka import cluster_under_test
from lib.report import run


@contextlib.contextmanager
def started(suite):
    failed = suite.failed
    with cluster_under_test(tempfile.mkdtemp(dir=suite.dir)) as cluster:
        cluster.start()
        yield cluster
        cluster.wait_ready()  # fails if a node has crashed
    if suite.failed == failed:
        shutil.rmtree(cluster.dir)


def body(suite):
    cases = [(f"{name} produces, consumes, rebalances and commits: {protocol} protocol",
              clients.story, (name, protocol, install))
             for name, protocol, install in clients.CLIENTS]
    cases += [("ConsumerGroupCommand describes, resets and deletes a group", group_tool.check, ()),
              ("Streams counts words, and restores its state", streams.word_count, ()),
              (f"VerifiableProducer and VerifiableConsumer go through {verifiable.KILLS} kills",
               verifiable.through_kills, ()),
              ("MirrorMaker copies records, offsets and settings from Kafka, through a kill",
               mirror.migrate, ())]

    if suite.wants(claim := "the declared messages equal Kafka's schemas"):
        with suite.case(claim):
            schemas.check()
    if suite.wants(claim := "a stream of raw requests gets the same responses as from Kafka"):
        with suite.case(claim):
            differential.check(suite.dir)
    if suite.wants(claim := "random steps of transactions have the same outcomes as on Kafka"):
        with suite.case(claim):
            differential_txn.check(suite.dir)
    if suite.wants(claim := "random steps of a share group have the same outcomes as on Kafka"):
        with suite.case(claim):
            differential_share.check(suite.dir)
    if suite.wants(claim := "every topic definition that Kafka takes is taken"):
        with suite.case(claim):
            definitions.check(suite.dir)
    if suite.wants(claim := "creation, deletion and failover give Kafka's sequence of answers"):
        with suite.case(claim):
            sequences.check(suite.dir)
    for claim, case, arguments in cases:
        if suite.wants(claim):
            with suite.case(claim), started(suite) as cluster:
                case(cluster, *arguments)
    if suite.wants("franz-go's broker-tests"):
        with started(suite) as cluster:
            franz.broker_tests(suite, cluster)


if __name__ == "__main__":
    run("kafka-compat", body)
