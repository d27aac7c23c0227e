"""Long Redis requests. Each combines a large value with many arguments, a costly pattern or a large
count. A word with # is repeated for MANY numbers, with `,` between the words of each. A word with
## is repeated for SIZE numbers."""
import json

from lib.commands import NOT_ABOUT_KEYS, read_table, select
from lib.report import expect
from lib.resp import RespError

SIZE, MANY, CHANNELS = 20_000, 1000, 10_000
PATTERN = "*" + "a" * 500 + "b"  # against LONG_NAME
LONG_NAME = "a" * 3000
DOCUMENT = json.dumps({"n": 0, "list": list(range(SIZE)),
                       "items": {f"i{i * 7919 % SIZE}": {"id": i, "s": "x", "on": True, "l": [1]}
                                 for i in range(SIZE)}})
WORDS = {
    "<pattern>": PATTERN, "<name>": LONG_NAME, "<document>": DOCUMENT,
    "<power>": "local s = 0 for i = 1, 3000 do s = s + i ^ 1.5 end return 1",
    "<sort>": "local t = {} for i = 1, 9000 do t[i] = i * 7919 % 9000 end table.sort(t)",
    "<json>": "return #cjson.encode(cjson.decode(ARGV[1]))",
    "<find>": "return string.find(string.rep('a', 1000), '.-b')",
    "<keys>": "return #redis.call('keys', '*')",
    "<channels>": "return #redis.call('pubsub', 'channels')",
    "<publish>": "redis.call('publish', 'c', 'x')",
    "<long>": "local x = 0 " + "".join(f"x = x + {i} " for i in range(SIZE)),
    "<library>": "#!lua name=l\nfor i = 1, 3000 do local x = i ^ 1.5 end "
                 "redis.register_function{function_name='f', flags={'no-writes'}, "
                 "callback=function() for i = 1, 3000 do local x = i ^ 1.5 end end}",
}
FAR = 10**10

CASES = f"""
KEYS *
KEYS <pattern>
SCAN 0 COUNT {SIZE} MATCH <pattern>
MGET key:#
MSET key:#,v
MSETNX new:#,v
EXISTS key:#
TOUCH key:#
DEL new:#
UNLINK new:#
COPY hash copy; RENAME copy moved; MOVE moved 1
DUMP zset
OBJECT DIGEST hash
MEMORY USAGE hash SAMPLES 0
SORT list BY key:* GET key:* ALPHA STORE out
SORT_RO set ALPHA
BITCOUNT string
BITPOS string 1
BITOP XOR out string string string
BITFIELD out INCRBY,u8,#,1
BITFIELD_RO string GET,u8,#
DIGEST string
LCS a b IDX
PFADD hll e#; PFCOUNT {"hll " * 100}; PFMERGE {"hll " * 100}
HGETALL hash
HKEYS hash
HVALS hash
HRANDFIELD hash -{SIZE} WITHVALUES
HSCAN hash 0 COUNT {SIZE} MATCH <pattern>; HSET h1 <name> 1; HSCAN h1 0 MATCH <pattern>
HMGET hash e#
HSET hash e#,v
HMSET hash e#,v
HEXPIREAT hash {FAR} FIELDS {MANY} e#; HTTL hash FIELDS {MANY} e#; HPERSIST hash FIELDS {MANY} e#
HDEL hash e#
LRANGE list 0 -1
LPOS list absent
LINSERT list BEFORE absent x
LREM list 0 absent
RPUSH list e#
LMPOP 1 list LEFT COUNT {SIZE // 2}
LTRIM list 0 0
SMEMBERS set
SRANDMEMBER set {SIZE // 2}
SSCAN set 0 COUNT {SIZE} MATCH <pattern>; SADD s1 <name>; SSCAN s1 0 MATCH <pattern>
SUNION set set
SINTER set set
SINTERCARD 2 set set
SDIFF set absent absent
SUNIONSTORE out set set
SINTERSTORE out set set
SDIFFSTORE out set absent
SPOP out {SIZE // 2}
ZRANGE zset 0 -1 WITHSCORES
ZRANGESTORE out zset 0 -1
ZRANDMEMBER zset {SIZE // 2} WITHSCORES
ZSCAN zset 0 COUNT {SIZE} MATCH <pattern>; ZADD z1 1 <name>; ZSCAN z1 0 MATCH <pattern>
ZUNION 2 zset set WITHSCORES
ZINTER 2 zset set
ZINTERCARD 2 zset set
ZDIFF 2 zset absent
ZUNIONSTORE out 2 zset set
ZMPOP 1 out MIN COUNT {SIZE // 2}
ZREMRANGEBYRANK out 1 -1
GEOADD zset 1.#,1,g#
GEOPOS zset e#
GEOHASH zset e#
GEOSEARCH zset FROMLONLAT 0 0 BYRADIUS 30000 km ASC WITHDIST
GEOSEARCHSTORE out zset FROMLONLAT 0 0 BYRADIUS 30000 km
XRANGE stream - +
XREAD STREAMS stream 0
XGROUP CREATE stream g 0; XREADGROUP GROUP g c STREAMS stream >; XPENDING stream g - + {SIZE}
XINFO STREAM stream FULL COUNT 0
XAUTOCLAIM stream g d 0 0 COUNT {SIZE}
XGROUP DELCONSUMER stream g d; XGROUP DESTROY stream g
XTRIM stream MAXLEN 1
JSON.SET document $ <document>
JSON.GET document INDENT - $..id $.items
JSON.NUMINCRBY document $..id 1
JSON.MERGE document $ <document>
JSON.ARRINDEX document $.list -1
JSON.OBJKEYS document $.items
JSON.DEL document $..on
EVAL <power> 0
SELECT spread; EVAL <power> 3 a b c; SELECT default
EVAL <sort> 0
EVAL <json> 0 <document>
EVAL <keys> 0
EVAL_RO <find> 0
SCRIPT LOAD <long>
FUNCTION LOAD <library>; FCALL f 0; FCALL_RO f 0
MULTI; HGETALL hash; SET x 1; KEYS *; EXEC
FT.CREATE index PREFIX 1 doc: SCHEMA n NUMERIC t TAG
FT.SEARCH index * SORTBY n LIMIT 0 10000
FT.SEARCH index @t:{{*e1*}} LIMIT 0 0
FT.AGGREGATE index * GROUPBY 1 @t REDUCE COUNT 0 SORTBY 1 @t
FT.AGGREGATE index * GROUPBY 0 REDUCE QUANTILE 2 @n 0.5
FT.TAGVALS index t
FT.INFO index
FT.DROPINDEX index
PUBLISH <name> x; PUBSUB CHANNELS <pattern>
MULTI; PUBLISH <name> x; PUBSUB CHANNELS <pattern>; EXEC
SELECT etcd; SET <name> 1; SCAN 0 MATCH <pattern>; SELECT default
CLIENT TRACKING ON BCAST PREFIX,p#:; CLIENT TRACKING OFF
SELECT spread; MGET w:##; SELECT default
SELECT spread; DEL w:##; SELECT default
SELECT spread; SUNION w:##; SELECT default
SELECT spread; BLPOP w:## 0.01; SELECT default
WATCH w:##; UNWATCH
CONFIG GET x##
COMMAND DOCS x##
COMMAND GETKEYSANDFLAGS MGET w:##
MULTI; PUBLISH c x; COMMAND DOCS x##; EXEC
SELECT channels; MULTI; PUBSUB CHANNELS; EXEC; SELECT default
SELECT channels; EVAL <channels> 0; SELECT default
MULTI; {"EVAL <publish> 0; " * MANY}PING; EXEC
FLUSHALL
"""

# Commands with the flag `fast` need no case.
LEFT_OUT = {
    "no keyspace takes part": NOT_ABOUT_KEYS,
    "it runs the code of a case": """at blmpop bzmpop evalsha evalsha_ro flushdb georadius
        georadius_ro georadiusbymember georadiusbymember_ro json.arrappend json.arrinsert
        json.arrlen json.arrpop json.arrtrim json.clear json.forget json.mget json.mset
        json.nummultby json.objlen json.strappend json.strlen json.toggle json.type msetex pubsub
        q.explain q.scan q.session q.txn xrevrange zdiffstore zinterstore zrangebylex zrangebyscore
        zremrangebylex zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore""",
    "it is about one element or one string": """blmove blpop brpop brpoplpush geodist getrange
        lindex lmove lset object pfdebug psetex q.invalidate q.set randomkey rpoplpush setbit setex
        setrange substr xgroup""",
    "it changes or lists definitions": """ft._list ft.aliasadd ft.aliasdel ft.aliaslist
        ft.aliasupdate ft.alter function psubscribe punsubscribe q.dataset q.origin
        script ssubscribe subscribe sunsubscribe unsubscribe xinfo""",
    "not measured: it needs a keyspace or a definition of its own": """q.consumer q.dp q.feed
        q.graph q.ledger q.link q.paillier q.proof q.restore q.snapshot q.subject q.sum restore""",
}


def words_of(request):
    for word in request.split():
        if "#" in word:
            count, parts = SIZE if "##" in word else MANY, word.replace("##", "#").split(",")
            yield from (part.replace("#", str(i)) for i in range(count) for part in parts)
        else:
            yield WORDS.get(word, word)


def load(cluster):
    elements = [f"e{i * 7919 % SIZE}" for i in range(SIZE)] + [LONG_NAME]
    cluster.make_keyspace("spread", "partitions=hash:4", "replicas=1")
    cluster.make_keyspace("channels", "replicas=1")
    cluster.etcd("kv/range", key="aw==")  # waits for the keyspace
    with cluster.node(1).client() as c:
        check_coverage(read_table(c))
        c.must("MSET", "string", bytes(2**21), "a", "ab" * 700, "b", "ba" * 700, LONG_NAME, 1)
        c.must("MSET", *(word for i in range(SIZE) for word in (f"key:{i}", i)))
        c.must("HSET", "hash", *(word for e in elements for word in (e, 1)))
        c.must("ZADD", "zset", *(word for i, e in enumerate(elements) for word in (f"{i}.5", e)))
        c.must("SADD", "set", *elements)
        c.must("RPUSH", "list", *range(SIZE))
        c.must("EVAL", "for i, e in ipairs(ARGV) do redis.call('XADD', 'stream', i, 'f', 'v') end",
               0, *elements)
        c.must("EVAL", "for i, e in ipairs(ARGV) do "
                       "redis.call('HSET', 'doc:' .. i, 'n', i, 't', e) end", 0, *elements[:-1])


def check_coverage(table):
    requests = [request.lower().split() for request in CASES.strip().replace("\n", ";").split(";")]
    covered = {name for words in requests for name in (words[0], "|".join(words[:2]))}
    covered |= select(table, " ".join(LEFT_OUT.values()))
    missing = sorted(name for name, row in table.items()
                     if name not in covered and "fast" not in row.flags and not row.is_internal)
    expect(not missing, f"no case for {' '.join(missing)}")


def cases(cluster):
    node = cluster.node(1)
    with node.client() as c, node.client() as subscriber, node.client() as of_many:
        of_many.must("SELECT", "channels")
        of_many.must("SUBSCRIBE", *(f"c{i * 7919 % CHANNELS}" for i in range(CHANNELS)))
        for _ in range(CHANNELS - 1):
            of_many.receive()
        subscriber.must("PSUBSCRIBE", PATTERN)
        subscriber.must("SUBSCRIBE", LONG_NAME)
        reads = {name.upper() for name, row in read_table(c).items() if "readonly" in row.flags}

        def send(line):
            """A repeated read finds its rows in memory, so it can be a direct read."""
            for request in line.split(";"):
                for _ in range(2 if request.split()[0] in reads and "MULTI" not in line else 1):
                    reply = c.call(*words_of(request))
                    expect(not isinstance(reply, RespError), f"{request}: {reply}")

        for line in CASES.strip().splitlines():
            yield line[:60].strip(), lambda line=line: send(line)
