"""The class of each command, and the requests that measure those of constant or logarithmic cost.

In a request, <hash> and the like are the large values, and <other> is a missing key in another
partition. <mid> is half the number of elements, and <n> is a number that no request had before.
`;` separates the requests of one case. Those before `=>` prepare it and are not counted."""
import hashlib

from lib.commands import NOT_ABOUT_KEYS

NOT_MEASURED = {
    "linear in the size of a value or of the keyspace, in Redis too":
        "bitop copy digest dump hgetall hkeys hvals keys lcs restore sdiff sdiffstore smembers "
        "sort sort_ro sunion sunionstore zdiff zdiffstore zunion zunionstore flushall",
    "linear in the size of a value or of the keyspace, and not a command of Redis":
        "object|digest q.snapshot q.restore q.graph|delv",
    "no keyspace takes part": NOT_ABOUT_KEYS + " psubscribe publish pubsub punsubscribe spublish "
                              "ssubscribe subscribe sunsubscribe unsubscribe q.token",
    "it reads no key": "function script q.ledger q.session|open q.session|close q.feed|begin "
                       "q.feed|end q.feed|read discard",
    "only a consumer's runner or a restore sends it":
        "q.consumer|add q.consumer|advance q.consumer|compare q.consumer|cursor q.consumer|restore "
        "q.consumer|guard q.consumer|spare",
    "linear in the size of a document, which is one row":
        " ".join(f"json.{name}" for name in """arrappend arrindex arrinsert arrlen arrpop arrtrim
                 clear del forget get merge mget mset numincrby nummultby objkeys objlen set
                 strappend strlen toggle type""".split()),
    "linear in the number of documents": "ft.info ft.tagvals",
    "it changes or reads the catalogue":
        "ft._list ft.aliasadd ft.aliasdel ft.aliasupdate ft.alter ft.create ft.dropindex "
        "ft.aliaslist " + " ".join(f"q.consumer|{name}" for name in """adopt create drop keyspaces
                                   list pause rebuild resume skip verify""".split()),
    "it reads no key, and its rows are in memory": "q.sum q.dataset q.dp|budget",
    "linear in the number of matches": "q.dp|count q.dp|sum",
    "it needs an origin (origin_api.py)": "q.origin q.invalidate",
    "linear in the keys of one slot, and measured by subject_api.py": "q.subject",
    "it needs a link (link_api.py)": "q.link",
    "it needs an eviction policy": "object|freq",
    "it costs what the command inside it costs":
        "fence q.explain q.txn q.session|call q.session|once",
    "its key holds one small value": "q.lock q.renew q.unlock q.get q.set q.del q.proof",
    "only eventual keyspaces have it, and it is not a command of Redis":
        "q.graph|addv q.graph|adde q.graph|dele q.graph|neighbours",
    "only range keyspaces have it, and it is not a command of Redis": "q.scan",
}

SCRIPT = "return{redis.call('hget',KEYS[1],'e1'),redis.call('exists',KEYS[2])}"
SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()
WRITING_SCRIPT = "return{redis.call('hset',KEYS[1],'e1',ARGV[1]),redis.call('incr',KEYS[2])}"
LIBRARY = """#!lua name=library
redis.register_function{function_name='length', flags={'no-writes'},
                        callback=function(keys) return redis.call('strlen', keys[1]) end}"""
FAR = 10**10  # seconds, and as a Unix time far in the future too
NEAR_A_POINT = "0 0 1 m"
PENDING = "XREADGROUP GROUP g c COUNT 1 STREAMS <stream> >"
# The first calls build an index, of 10,000 pending entries each.
CLAIM = "XREADGROUP GROUP g c COUNT 1 CLAIM 0 STREAMS <stream> >"
WATCH_SET, WATCH_ZSET, WATCH_STREAM = (f"Q.FEED SUBSCRIBE {kind} <{kind}>"
                                       for kind in ("set", "zset", "stream"))
WATCH_FIELD = "Q.FEED SUBSCRIBE hash <hash> FIELD e1"
WATCH_KEYS = "Q.FEED SUBSCRIBE keys key:; SET key:1 <n>"
COUNTER = f"Q.PAILLIER INIT <other> {'1' * 257}"
AFTER_ALL_CHANGES = f"{2**63}-0-0"

CASES = f"""
APPEND <string> x
BITCOUNT <string> 0 3
BITFIELD <string> INCRBY u8 0 1
BITFIELD_RO <string> GET u8 0
BITPOS <string> 1 0 3
GETBIT <string> <mid>
GETRANGE <string> <mid> <mid>
SETBIT <string> <mid> 0 => SETBIT <string> <mid> 1
SETRANGE <string> <mid> <n>
STRLEN <string>
SUBSTR <string> 0 3

DBSIZE
DECR <other>
DECRBY <other> 2
SET <other> 1 => DEL <other>
SET <other> 1 => DELEX <other> IFEQ 1
SET <other> 1 => DELIFEQ <other> 1
GET key:<mid>
SET <other> 1 => GETDEL <other>
GETEX key:1 EX {FAR // 10}
GETSET key:2 <n>
INCR <other>
INCRBY <other> 2
INCRBYFLOAT <other> 0.5
INCREX <other> UBOUND 1000 EX {FAR // 10}
MGET key:1 key:2 key:3
MSET key:1 <n> key:2 <n>
MSETEX 2 key:1 <n> key:2 <n> EX {FAR // 10}
MSETEX 2 <hash> 1 <other> 1 NX
MSETNX key:1 1 <other> 1
PSETEX key:3 {FAR} <n>
SET <other> 1 => Q.CAS <other> 1 2
{COUNTER}; DEL <other>
{COUNTER} => Q.PAILLIER ADD <other> 7; DEL <other>
{COUNTER} => Q.PAILLIER GET <other>; Q.PAILLIER INFO <other>; DEL <other>
RANDOMKEY
SCAN 0 COUNT 5
SET key:<mid> <n>
SET key:<mid> <n> IFNE x
SETEX key:3 {FAR // 10} <n>
SETNX <other> 1
PFADD <other> <n>
PFADD <other> 1 => PFCOUNT <other>
PFADD <other> 1 => PFDEBUG ENCODING <other>
PFADD <other> 1 => PFMERGE <other> <other>

EXISTS <hash> <list> <set> <zset>
EXPIRE <hash> {FAR // 10}
EXPIREAT <set> {FAR}
EXPIRETIME <set>
MEMORY USAGE <hash>
OBJECT ENCODING <zset>
OBJECT IDLETIME <hash>
OBJECT LINE <hash>
OBJECT REFCOUNT <hash>
EXPIREAT <hash> {FAR} => PERSIST <hash>
PEXPIRE <list> {FAR}
PEXPIREAT <zset> {FAR}000
PEXPIRETIME <zset>
PTTL <list>
RENAME <hash> <other>; RENAME <other> <hash>
RENAMENX <set> <other>; RENAMENX <other> <set>
TOUCH <zset>
TTL <hash>
TYPE <list>

HSET <hash> x 1 => HDEL <hash> x
HEXISTS <hash> e<mid>
HEXPIRE <hash> {FAR // 10} FIELDS 1 e2
HEXPIREAT <hash> {FAR} FIELDS 1 e3
HEXPIRETIME <hash> FIELDS 1 e3
HGET <hash> e<mid>
HSET <hash> x 1 => HGETDEL <hash> FIELDS 2 x y
HGETEX <hash> EX {FAR // 10} FIELDS 2 e2 e<mid>
HINCRBY <hash> e<mid> 1
HINCRBYFLOAT <hash> e4 0.5
HLEN <hash>
HMGET <hash> e1 e<mid>
HMSET <hash> e1 <n>
HEXPIREAT <hash> {FAR} FIELDS 1 e3 => HPERSIST <hash> FIELDS 1 e3
HPEXPIRE <hash> {FAR} FIELDS 1 e2
HPEXPIREAT <hash> {FAR}000 FIELDS 1 e3
HPEXPIRETIME <hash> FIELDS 1 e3
HPTTL <hash> FIELDS 1 e3
HRANDFIELD <hash>
HSCAN <hash> 0 COUNT 5
HSCAN <hash> 0 COUNT 5 NOVALUES
HSET <hash> new<n> 1
HSETEX <hash> FNX EX {FAR // 10} FIELDS 1 new<n> 1
HSETNX <hash> new<n> 1
HSTRLEN <hash> e<mid>
HTTL <hash> FIELDS 1 e3

BLMOVE <list> <other> LEFT RIGHT 1
BLMPOP 1 2 <other> <list> LEFT
BLPOP <other> <list> 1
BRPOP <list> 1
BRPOPLPUSH <list> <other> 1
LINDEX <list> 0
LINDEX <list> -1
LPUSH <list> first => LINSERT <list> AFTER first x
LLEN <list>
LMOVE <list> <other> LEFT RIGHT
RPUSH <other> x => LMOVE <other> <list> LEFT RIGHT
LMPOP 2 <other> <list> LEFT
LPOP <list>
LPUSH <list> first => LPOS <list> first
LPUSH <list> x
LPUSHX <list> x
LRANGE <list> 0 4
LRANGE <list> -5 -1
LPUSH <list> first => LREM <list> 1 first
RPUSH <list> last => LREM <list> -1 last
LSET <list> 0 <n>
LTRIM <list> 1 -1
RPOP <list>
RPOPLPUSH <list> <other>
RPUSH <list> x
RPUSHX <list> x

SADD <set> new<n>
SCARD <set>
SADD <other> e1 => SINTER <other> <set>
SADD <other> e1 => SINTERCARD 2 <other> <set>
SADD <other> e1 => SINTERSTORE <other> <other> <set>
SISMEMBER <set> e<mid>
SMISMEMBER <set> e1 e<mid>
SADD <set> x => SMOVE <set> <other> x
SPOP <set>
SRANDMEMBER <set>
SADD <set> x => SREM <set> x
SSCAN <set> 0 COUNT 5

BZMPOP 1 2 <other> <zset> MAX
BZPOPMAX <zset> 1
BZPOPMIN <other> <zset> 1
ZADD <zset> <mid> new<n>
ZCARD <zset>
ZCOUNT <zset> 10 <mid>
ZINCRBY <zset> 1 e100
ZADD <other> 1 e100 => ZINTER 2 <other> <zset>
ZADD <other> 1 e100 => ZINTERCARD 2 <other> <zset>
ZADD <other> 1 e100 => ZINTERSTORE <other> 2 <other> <zset>
ZLEXCOUNT <zset> - +
ZMPOP 2 <other> <zset> MIN
ZMSCORE <zset> e100 e<mid>
ZPOPMAX <zset>
ZPOPMIN <zset>
ZRANDMEMBER <zset>
ZRANGE <zset> <mid> <mid>
ZRANGEBYLEX <zset> - + LIMIT 0 5
ZRANGEBYSCORE <zset> <mid> +inf LIMIT 0 5
ZRANGESTORE <other> <zset> 0 4
ZRANK <zset> e<mid>
ZRANK <zset> e<mid> WITHSCORE
ZADD <zset> 5 x => ZREM <zset> x
ZADD <zset> -1 a => ZREMRANGEBYLEX <zset> - [a
ZREMRANGEBYRANK <zset> 0 0
ZADD <zset> -1 x => ZREMRANGEBYSCORE <zset> -1 -1
ZREVRANGE <zset> 0 4
ZREVRANGEBYLEX <zset> + - LIMIT 0 5
ZREVRANGEBYSCORE <zset> <mid> -inf LIMIT 0 5
ZREVRANK <zset> e<mid>
ZSCAN <zset> 0 COUNT 5
ZSCORE <zset> e<mid>

GEOADD <zset> 0 0 here
GEODIST <zset> here e<mid>
GEOHASH <zset> here
GEOPOS <zset> here
GEORADIUS <zset> {NEAR_A_POINT}
GEORADIUS_RO <zset> {NEAR_A_POINT}
GEORADIUSBYMEMBER <zset> here 1 m
GEORADIUSBYMEMBER_RO <zset> here 1 m
GEOSEARCH <zset> FROMMEMBER here BYRADIUS 1 m
GEOSEARCH <zset> BYPOLYGON 3 -0.1 -0.1 0.1 -0.1 0 0.1
GEOSEARCHSTORE <other> <zset> FROMMEMBER here BYRADIUS 1 m

XGROUP CREATE <stream> g<n> 0
XGROUP CREATECONSUMER <stream> g c<n>
XGROUP CREATECONSUMER <stream> g d => XGROUP DELCONSUMER <stream> g d
XGROUP CREATE <stream> h 0 => XGROUP DESTROY <stream> h
XGROUP SETID <stream> g <mid>
{PENDING}
XADD <stream> * f v
XAUTOCLAIM <stream> g c 0 <mid> COUNT 1
XCLAIM <stream> g c 0 <mid>-1
XACK <stream> g <mid>-1
XDEL <stream> <n>-1
XDELEX <stream> IDS 1 <n>-1
XNACK <stream> g FAIL IDS 1 <mid>-1 FORCE => XACKDEL <stream> g ACKED IDS 1 <mid>-1
XNACK <stream> g FAIL IDS 1 <mid>-1 FORCE
XADD <stream> IDMP p m<n> * f v
XIDMPRECORD <stream> p i<n> <mid>-1
XCFGSET <stream> IDMP-MAXSIZE 100
XREAD STREAMS <stream> +
{"; ".join([CLAIM] * 6)} => {CLAIM}
XINFO CONSUMERS <stream> g
XINFO GROUPS <stream>
XINFO STREAM <stream>
XLEN <stream>
XPENDING <stream> g <mid> + 5
XRANGE <stream> <mid> + COUNT 5
XREAD COUNT 5 STREAMS <stream> <other> <mid> 0
XREVRANGE <stream> + - COUNT 5
XSETID <stream> {FAR}000<n>
XTRIM <stream> MINID 3

FT.SEARCH documents @n:[<mid>]
HSET doc:1 n <n> => FT.SEARCH documents @t:{{e7}}|@t:{{e8}}
FT.AGGREGATE documents @n:[<n>] GROUPBY 1 @t REDUCE COUNT 0
HSET doc:<mid> n <n>

AT quorum HGET <hash> e1
EVAL {WRITING_SCRIPT} 2 <hash> <other> <n>
EVAL_RO {SCRIPT} 2 <hash> <other>
SCRIPT LOAD {SCRIPT} => EVALSHA {SHA} 2 <hash> <hash>
SCRIPT LOAD {SCRIPT} => EVALSHA_RO {SHA} 2 <hash> <hash>
FUNCTION LOAD REPLACE <library> => FCALL length 1 key:1
FUNCTION LOAD REPLACE <library> => FCALL_RO length 1 key:1
MULTI; HSET <hash> e1 <n>; RPUSH <list> x; INCR <other>; EXEC
MULTI; EVAL {WRITING_SCRIPT} 2 <hash> <hash>{{a}} <n>; INCR <other>; EXEC
WATCH <hash> <zset>; UNWATCH

{WATCH_SET} => SADD <set> watched<n>
{WATCH_SET}; SADD <set> watched => SREM <set> watched
{WATCH_SET} => SPOP <set> 1
{WATCH_ZSET} => ZADD <zset> <mid> watched<n>
{WATCH_ZSET} => ZINCRBY <zset> 2 e<mid>
{WATCH_ZSET} => ZPOPMIN <zset> 1
{WATCH_STREAM} => XADD <stream> * watched <n>
{WATCH_FIELD} => HSET <hash> e1 watched<n>
{WATCH_FIELD} => HSET <hash> watched<n> 1
{WATCH_FIELD}; {WATCH_SET} => EXPIRE <hash> {FAR // 10}; EXPIRE <set> {FAR // 10}
Q.FEED UNSUBSCRIBE keys => Q.FEED SUBSCRIBE keys key:
{WATCH_KEYS} => Q.FEED BARRIER keys
{WATCH_KEYS} => Q.FEED FETCH keys 0 COUNT 5
{WATCH_KEYS} => Q.FEED ACK keys {AFTER_ALL_CHANGES}
{WATCH_KEYS} => Q.FEED SUBSCRIPTIONS
{WATCH_KEYS} => Q.FEED BACKFILL keys <n>
{"; ".join(f"Q.FEED UNSUBSCRIBE {name}" for name in ("set", "zset", "stream", "hash", "keys"))}

SWAPDB 0 1; SWAPDB 0 1
MOVE <set> 1
UNLINK <zset>
FLUSHDB ASYNC
"""
# What these remove has to be loaded again before they can be measured again.
DESTRUCTIVE = ("MOVE", "UNLINK", "FLUSHDB")
