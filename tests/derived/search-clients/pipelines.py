"""The search pipelines of redis-py. The words and the server are those of om.py."""

import os
import sys

import redis
from redis.commands.search import reducers
from redis.commands.search.aggregation import AggregateRequest
from redis.commands.search.field import NumericField, TagField
from redis.commands.search.query import Query

client = redis.Redis.from_url(os.environ["REDIS_OM_URL"])
index = client.ft("items")


def save():
    pipeline = index.pipeline(transaction=False)
    pipeline.create_index([NumericField("n"), TagField("t")])
    pipeline.search("*")
    assert pipeline.execute() == [b"OK", [0]]
    pipeline = index.pipeline()
    for n in range(8):
        pipeline.hset(f"item:{n}", mapping={"n": n, "t": "a"})
    pipeline.search(Query("@n:[6 7]").no_content())
    assert pipeline.execute() == [2] * 8 + [[2, b"item:6", b"item:7"]]


def query():
    total = AggregateRequest("*").group_by([], reducers.sum("@n").alias("s"))
    for transaction in True, False:
        pipeline = index.pipeline(transaction=transaction)
        pipeline.search(Query("@n:[1 1]").no_content())
        pipeline.search("@absent:{a}")
        pipeline.hget("item:2", "n")
        pipeline.tagvals("t")
        pipeline.execute_command("FT.AGGREGATE", "items", *total.build_args())
        found, error, *others, sums = pipeline.execute(raise_on_error=False)
        assert found == [1, b"item:1"] and "Unknown field" in str(error)
        assert others == [b"2", [b"a"]], others
        assert sums[b"total_results"] == 1, sums
        assert [row[b"extra_attributes"] for row in sums[b"results"]] == [{b"s": b"28"}], sums


{"save": save, "query": query}[sys.argv[1]]()
