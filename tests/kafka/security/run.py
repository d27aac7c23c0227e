#!/usr/bin/env python3
"""Logins, ACLs and quotas of the Kafka port, on three nodes with TLS.
tests/crossing/access runs rights.py.

    tests/kafka/security/run.py [WORD...]       # only the cases that have one of the words"""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import administration
import clients
import logins
import printed
import quotas
from lib.report import run
from sasl import SecuredKafka

CASES = [
    *logins.CASES, *administration.CASES, *quotas.CASES, *clients.CASES, *printed.CASES,
    ("users, credentials and bindings outlast a kill of all nodes", administration.restart),
    ("a node that may not change users names one that may", administration.change_at_any_node),
    ("an address that guesses passwords is slowed down", logins.guessing),
    ("a cached password does not bypass the limit on guesses", logins.guessing_a_cached_password),
    ("auth=required is not weakened", logins.auth_required),
]


def body(suite):
    with SecuredKafka(suite.dir, 3, tls=True) as cluster:
        cluster.start()
        with suite.case("the first user ends all anonymous access"):
            logins.before_users(cluster)
        clients.prepare(cluster)
        quotas.prepare(cluster)
        for claim, case in suite.selected(CASES):
            with suite.case(claim):
                case(cluster)


if __name__ == "__main__":
    run("kafka-security", body)
