"""Long requests of an eventual keyspace."""
from of_redis import LONG_NAME, SIZE, words_of

REQUESTS = ["KEYS <pattern>", "SMEMBERS set", "SORT_RO set ALPHA", "EVAL_RO <power> 0",
            "SADD new a#,b#,c#", "DEL new"]


def load(cluster):
    cluster.make_keyspace("eventual", "consistency=eventual", "partitions=hash:1", "replicas=1")
    with cluster.node(1).client() as c:
        c.must("SELECT", "eventual")
        c.must("SADD", "set", *(f"e{i}" for i in range(SIZE)))
        c.must("SET", LONG_NAME, 1)


def cases(cluster):
    with cluster.node(1).client() as c:
        c.must("SELECT", "eventual")
        yield "eventual", lambda: [c.must(*words_of(request)) for request in REQUESTS]
