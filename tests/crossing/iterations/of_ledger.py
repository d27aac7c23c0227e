"""A long function on a ledger, which every member runs."""
from of_redis import WORDS

from lib.ledger import open_ledger, says
from lib.report import expect, wait_until

NODES = 4


def load(cluster):
    open_ledger(cluster, cluster.nodes)
    expect(says(cluster.node(1), "FUNCTION", "LOAD", WORDS["<library>"]) == b"l", "the library")


def cases(cluster):
    node = cluster.node(1)
    wait_until(lambda: says(node, "SET", "k", 1) == "OK", "the ledger runs again")
    yield "FCALL on a ledger", lambda: expect(says(node, "FCALL", "f", 0) is None, "the call")
