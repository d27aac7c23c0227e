"""Commands and options that came after Redis 7.0, but for those of streams.
REDIS has the families that Redis 8.8 records, VALKEY those that only Valkey 9.1 has."""

import random

FAR = "33177117420"  # year 3021, in seconds
DIGEST_OF_V = "f7042be43fb80714"

conditions = f"""
RPUSH list a
SET k v
DIGEST k
DIGEST list
DIGEST missing
DIGEST k k
SET empty ""
DIGEST empty
SET number 12345
DIGEST number
SETRANGE long 100000 x
DIGEST long
SET k w IFEQ x
SET k w IFEQ x GET
SET k w IFEQ v GET EX 100
TTL k
SET k v IFNE w
SET k v IFNE x KEEPTTL
TTL k
SET k v IFDNE {DIGEST_OF_V}
SET k w IFDEQ 0000000000000000
SET k v IFDEQ {DIGEST_OF_V.upper()}
TTL k
SET k v IFDNE zzzzzzzzzzzzzzzz
SET k v IFDEQ abc
SET k v IFDNE {DIGEST_OF_V}0
SET number 1 ifeq 012345
SET number 1 ifeq 12345
SET empty x IFEQ ""
SET missing v IFEQ v
SET missing v IFEQ "" GET
SET missing v IFDEQ abc
EXISTS missing
SET new1 v IFNE v GET
SET new2 v IFDNE abc
MGET new1 new2
SET list v IFEQ a
SET list v IFNE a
SET list v IFDEQ a
SET list v IFEQ a EX 0
SET k v IFEQ
SET k v IFEQ x IFEQ v
SET k v IFEQ v IFEQ x
SET k v IFEQ v IFNE x
SET k v IFEQ v XX
SET k v IFEQ v NX
SET k v XX IFEQ v
SET k v NX IFNE x
SET k get IFEQ v
SET k nx IFEQ get
SET k v IFEQ nx
GETEX k IFEQ v
DELEX k IFEQ x
DELEX k IFNE v
DELEX k IFDNE {DIGEST_OF_V}
DELEX k IFDEQ 0000000000000000
DELEX k IFDEQ abc
DELEX k IFEQ
DELEX k IFEQ v v
DELEX k OTHER v
DELEX list IFEQ a
DELEX list OTHER a
DELEX missing OTHER a
DELEX missing IFNE a
DELEX missing IFDEQ abc
DELEX missing
DELEX k ifeq v
DELEX new1 IFNE x
DELEX new2 IFDEQ {DIGEST_OF_V}
DELEX number IFDNE {DIGEST_OF_V}
DELEX list
EXISTS k new1 new2 number list
"""

msetex = f"""
MSETEX 2 a 1 b 2
MGET a b
MSETEX 2 a 3 b 4 EX 100
TTL b
MSETEX 3 a 5 c 6 a 7 KEEPTTL
MGET a c
TTL a
TTL c
MSETEX 1 a 1
TTL a
MSETEX 2 a x new x XX
MSETEX 2 new x a x NX
EXISTS new
MSETEX 2 new x new y nx pxat {FAR}000
GET new
EXPIRETIME new
RPUSH list a
MSETEX 2 list x a x XX EXAT {FAR}
TYPE list
MSETEX 1 a x PXAT 1
EXISTS a
MSETEX 1 nx xx
GET nx
MSETEX 1 a b EX 10 EX 200
TTL a
MSETEX 0 a b
MSETEX x a b
MSETEX -1 a b
MSETEX 99999999999 a b
MSETEX 2 a b c
MSETEX 1 a
MSETEX 1 a b c
MSETEX 1 a b GET
MSETEX 1 a b IFEQ b
MSETEX 1 a b PERSIST
MSETEX 1 a b NX XX
MSETEX 1 a b EX
MSETEX 1 a b NX EX 0
MSETEX 1 a b EX x
MSETEX 1 a b EX 10 KEEPTTL
"""

increx = f"""
INCREX i
INCREX i BYINT 5
OBJECT ENCODING i
INCREX i BYFLOAT 1.5
INCREX i
INCREX i BYFLOAT 0.1 UBOUND 1 SATURATE
INCREX i BYFLOAT 1 UBOUND 1.5
INCREX i BYFLOAT 1 UBOUND inf LBOUND -inf
OBJECT ENCODING i
SET f 1000000
INCREX f BYFLOAT 0.1
SET f inf
INCREX f BYFLOAT 1
SET f -1e4932
INCREX f BYFLOAT 1 LBOUND 1e4932 SATURATE
INCREX f BYFLOAT 1 LBOUND inf
RPUSH list a
SET text x
INCREX list
INCREX text
INCREX text BYFLOAT 1
INCREX j UBOUND 0 EX 100
EXISTS j
INCREX j UBOUND 0 SATURATE EX 100
INCREX j UBOUND 0 EX 200
TTL j
INCREX j EX 300 ENX
INCREX j
TTL j
INCREX j LBOUND 10
INCREX j LBOUND 10 SATURATE PXAT {FAR}000
EXPIRETIME j
INCREX j BYINT -1 UBOUND 3 SATURATE
INCREX j EXAT 1 ENX
INCREX j PERSIST
TTL j
INCREX j PX 100000 ENX
TTL j
INCREX j EXAT 1
EXISTS j
INCREX j EXAT 1
EXISTS j
SET j 9223372036854775806
INCREX j BYINT 5
INCREX j BYINT 9223372036854775807 SATURATE
INCREX j SATURATE UBOUND -9223372036854775808
INCREX j BYINT 5 SATURATE UBOUND 7
SET j -9223372036854775806
INCREX j BYINT -9223372036854775808
INCREX j BYINT -5 SATURATE
INCREX j SATURATE LBOUND 100
INCREX j BYINT 9223372036854775807
INCREX j BYINT x OTHER
INCREX j BYFLOAT nan
INCREX j BYFLOAT inf
INCREX j BYINT 1 BYINT 1
INCREX j BYINT 1 BYFLOAT 1
INCREX j BYINT
INCREX j UBOUND y LBOUND x
INCREX j UBOUND 1.5
INCREX j UBOUND x BYFLOAT 1
INCREX j LBOUND 5 UBOUND 1 EX 0
INCREX j LBOUND 5 LBOUND 1
INCREX j SATURATE SATURATE
INCREX j EX 10 EX 10
INCREX j EX 10 PERSIST
INCREX j PERSIST EX 10
INCREX j ENX PERSIST
INCREX j PERSIST ENX
INCREX j ENX
INCREX j KEEPTTL
INCREX list EX 0
INCREX list EX x
"""

fields = f"""
HSETEX h FIELDS 2 a 1 b 2
HSETEX h EX 100 FIELDS 2 b 3 c 4
HTTL h FIELDS 3 a b c
HSETEX h KEEPTTL FIELDS 2 b 5 d 6
HSETEX h FIELDS 1 c 7
HTTL h FIELDS 3 b c d
HSETEX h FNX FIELDS 2 e 1 a 1
HSETEX h FXX FIELDS 2 a 1 e 1
HSETEX h FNX FIELDS 2 e 1 e 2
HSETEX h FIELDS 2 a 8 e 9 fxx exat {FAR}
HEXPIRETIME h FIELDS 2 a e
HSETEX h FIELDS 1 fields ex
HGETEX h FIELDS 3 a missing fields
HGETEX h PERSIST FIELDS 2 a c
HGETEX h FIELDS 2 c missing PXAT {FAR}500
HPEXPIRETIME h FIELDS 3 a c missing
HGETEX h PX 0 FIELDS 2 c c
HSETEX h EXAT 1 FIELDS 2 d 1 missing 1
HGETDEL h FIELDS 3 e missing e
?set HKEYS h
HGETDEL h FIELDS 4 a b fields a
EXISTS h
HSETEX h FXX FIELDS 1 a 1
HSETEX h EX 0 FIELDS 1 a 1
HGETEX h EX 10 FIELDS 2 a b
HGETDEL h FIELDS 1 a
EXISTS h
HSETEX h PX 30 FIELDS 1 a 1
HSET h b 2
EXPIRE h 100
!wait 250
HGETEX h PERSIST FIELDS 1 a
HSETEX h FNX KEEPTTL FIELDS 1 a 3
HTTL h FIELDS 1 a
TTL h
HGETEX h EXAT 1 FIELDS 2 a b
EXISTS h
SET text x
HSETEX text FIELDS 1 a b
HSETEX text OTHER 1 a b
HGETEX text OTHER 1 a
HGETDEL text OTHER 1 a
HSETEX h FIELDS 0 a b
HSETEX h FIELDS 99999999999 a b
HSETEX h FIELDS 2 a b c
HSETEX h FIELDS 1 a b c
HSETEX h FIELDS 1 a b FIELDS 1 a b
HSETEX h FIELDS 1 a b EX
HSETEX h FNX EX 1 FIELDS
HSETEX h FNX FXX FIELDS 1 a b
HSETEX h KEEPTTL EX 1 FIELDS 1 a b
HSETEX h PERSIST FIELDS 1 a b
HSETEX h EX x FIELDS 1 a b
HSETEX h EX -1 FIELDS 1 a b
HSETEX h PXAT 70368744177664 FIELDS 1 a b
HGETEX h FIELDS x a
HGETEX h FIELDS 2 a
HGETEX h FIELDS 1 a b
HGETEX h EX 1 PERSIST FIELDS 1 a
HGETEX h KEEPTTL FIELDS 1 a
HGETEX h FNX FIELDS 1 a
HGETEX h NX FIELDS 1 a
HGETDEL h OTHER 1 a
HGETDEL h FIELDS 0 a
HGETDEL h FIELDS 1 a b
HSET h a 1 b 2 novalues 3
?scan HSCAN h 0 NOVALUES
?scan HSCAN h 0 MATCH novalues
?scan HSCAN h 0 NOVALUES MATCH a COUNT 100
HSCAN missing 0 NOVALUES
HSCAN h 0 NOSCORES
SADD set a
SSCAN set 0 NOVALUES
"""

sorted_sets = """
ZADD z 1.5 a 2 b inf c
ZADD y 5 a 7 d
SADD set a b
SET text x
ZRANK z a WITHSCORE
ZREVRANK z c withscore
ZRANK z missing WITHSCORE
ZREVRANK missing a WITHSCORE
ZRANK text a WITHSCORE
ZRANK text a other
ZRANK z a WITHSCORE WITHSCORE
ZUNION 3 z y set AGGREGATE COUNT WITHSCORES
ZUNION 3 z y set WEIGHTS 2 3 0.5 AGGREGATE count WITHSCORES
ZINTER 2 z set AGGREGATE COUNT WEIGHTS 2 3 WITHSCORES
ZINTER 2 z y WEIGHTS inf -inf AGGREGATE COUNT WITHSCORES
ZINTER 2 z y AGGREGATE COUNT AGGREGATE SUM WITHSCORES
ZUNIONSTORE to 3 z z missing AGGREGATE COUNT
ZRANGE to 0 -1 WITHSCORES
ZINTERSTORE to 3 z y set AGGREGATE COUNT
ZRANGE to 0 -1 WITHSCORES
ZDIFF 2 z y AGGREGATE COUNT
"""

bitop = [
    'SET x "\\xf0\\x0f\\xaa"',
    'SET y "\\xcc"',
    'SET z "\\x99\\x33\\x0f\\x81\\x00"',
    "RPUSH list a",
    *(
        line
        for operation in ("DIFF", "diff1", "ANDOR", "ONE")
        for sources in ("x", "x y", "y x z", "z x y x", "no x", "x no", "no no", "x list", "to x")
        for line in (f"BITOP {operation} to {sources}", "GET to")
    ),
]


def evaluate(*scripts):
    return [f'EVAL "{script}" 0' for script in scripts]


lua = [
    "RPUSH list a b c d",
    "ZADD z 1 a 2 b",
    "XADD stream 1-1 f v",
    *evaluate(
        *(
            f"return redis.call({words})"
            for key in ("list", "missing")
            for words in (
                f"'blpop', '{key}', 0",
                f"'brpop', '{key}', 0",
                f"'blmove', '{key}', 'to', 'left', 'left', 0",
                f"'brpoplpush', '{key}', 'to', 0",
            )
        ),
        "return redis.call('bzpopmin', 'z', 0)",
        "return redis.call('bzpopmax', 'missing', 'z', 0)",
        "return redis.call('bzpopmax', 'z', 0)",
        "return redis.call('xread', 'block', 0, 'streams', 'stream', '$')",
        "return redis.call('xread', 'block', 0, 'streams', 'stream', '0')",
        "return redis.call('wait', 1, 0)",
        "return redis.call('wait', 'x', 0)",
        "return redis.call('wait', 1, -1)",
        "return redis.call('waitaof', 0, 1, 0)",
        "return string.match(redis.call('info', 'replication'), 'role:%a+')",
        "return string.match(redis.call('info'), 'redis_version:')",
        "redis.setresp(3) return redis.call('increx', 'f', 'byfloat', 0.5)",
        "return redis.call('increx', 'f', 'byfloat', 0.5)",
        "local before = os.clock() for i = 1, 100000 do end return os.clock() > before",
        "local names = {} for name in pairs(os) do names[#names + 1] = name end return names",
        "return cjson.encode(cjson.decode('[[],{}]'))",
        "return cjson.encode(setmetatable({}, {__is_cjson_array = true}))",
        *(
            f"local j = cjson.new() j.decode_array_with_array_mt(true) {script}"
            for script in (
                "return j.encode(j.decode('[[],{},[[],1]]'))",
                "local a = j.decode('[1,2]') a.x = 1 a[5] = 3 return j.encode(a)",
                "return getmetatable(j.decode('[]')).__is_cjson_array",
                "return {j.decode_array_with_array_mt(), j.encode_keep_buffer()}",
            )
        ),
        "return cjson.decode_array_with_array_mt(false)",
    ),
]


def walk(seed, count):
    """Random conditional writes on a few keys. The hash grows past the size of a small one."""
    chance = random.Random(seed)
    pick = chance.choice

    def some_fields(values):
        names = [f"f{chance.randrange(400)}" for _ in range(pick((1, 2, 3, 60)))]
        words = [f"{name} {pick('123')}" if values else name for name in names]
        return f"FIELDS {len(names)} {' '.join(words)}"

    def line():
        key, other, value = pick("abc"), pick("abc"), pick("123")
        end = pick(("", "", "EXAT 1", f"EXAT {int(FAR) // 2 + chance.randrange(9)}"))
        return pick((
            f"SET {key} {value} {pick(('IFEQ', 'IFNE'))} {pick('123')} GET",
            f"DELEX {key} {pick(('IFEQ', 'IFNE'))} {value}",
            f"MSETEX 2 {key} {value} {other} 2 {pick(('', 'NX', 'XX'))} {end or 'KEEPTTL'}",
            f"INCREX {key} BYINT {pick((-2, 1))} LBOUND 1 UBOUND 3 {pick(('', 'SATURATE'))} {end}",
            f"EXPIRETIME {key}",
            f"HSETEX h {pick(('', '', 'FNX', 'FXX'))} {end} {some_fields(True)}",
            f"HSETEX h KEEPTTL {some_fields(True)}",
            f"HGETEX h {end or 'PERSIST'} {some_fields(False)}",
            f"HGETDEL h {some_fields(False)}",
            f"HEXPIRETIME h {some_fields(False)}",
        ))  # fmt: skip

    return [f"HSET h long {'x' * 100}", *(line() for _ in range(count))]


keys_of_commands = """
COMMAND INFO delex digest increx msetex hsetex hgetdel zrank
COMMAND GETKEYS MSETEX 2 a 1 b 2 EX 10
COMMAND GETKEYSANDFLAGS MSETEX 1 a b NX
COMMAND GETKEYSANDFLAGS SET k v IFEQ x
COMMAND GETKEYSANDFLAGS SET k v IFDNE x GET
COMMAND GETKEYSANDFLAGS DELEX k
COMMAND GETKEYSANDFLAGS DELEX k IFEQ x
COMMAND GETKEYSANDFLAGS HGETEX h FIELDS 1 f
"""

valkey = """
SET k v
RPUSH list a
DELIFEQ k x
DELIFEQ missing ""
DELIFEQ list a
DELIFEQ k
DELIFEQ k v
EXISTS k
HSETEX h XX FIELDS 1 a 1
HSETEX h NX FXX FIELDS 1 a 1
HSETEX h NX EX 100 FIELDS 1 a 1
HSETEX h NX NX FIELDS 1 b 2
HSETEX h XX FNX FIELDS 1 b 2
HSETEX h NX XX FIELDS 1 b 2
HTTL h FIELDS 2 a b
ZADD z 1 a 2 b
?scan ZSCAN z 0 NOSCORES
ZSCAN z 0 MATCH a NOSCORES COUNT 5
ZSCAN z 0 NOVALUES
EVAL "return server == redis" 0
EVAL "return server.call('ZCARD', KEYS[1])" 1 z
EVAL "return redis.call('cluster', 'keyslot', '{a}b')" 0
EVAL "return redis.call('readonly')" 0
FUNCTION LOAD "#!lua name=l\\nserver.register_function('f', function() return server.REPL_ALL end)"
FCALL f 0
FUNCTION FLUSH
"""

TRIANGLE = "BYPOLYGON 3 0 0 4 0 2 5"
polygon_errors = f"""
GEOADD g 1 1 a 2 2 b 3 1.5 c 10 10 d
GEOSEARCH g {TRIANGLE} ASC WITHDIST WITHHASH
GEOSEARCH g DESC COUNT 1 {TRIANGLE}
GEOSEARCH missing {TRIANGLE}
GEOSEARCHSTORE to g {TRIANGLE} COUNT 2
ZRANGE to 0 -1
GEOSEARCH g BYPOLYGON 2 0 0 4 0 2 5
GEOSEARCH g BYPOLYGON 4 0 0 4 0 2 5
GEOSEARCH g BYPOLYGON -1 0 0 4 0 2 5
GEOSEARCH g BYPOLYGON x 0 0 4 0 2 5
GEOSEARCH g BYPOLYGON 3 0 0 4 0 2 500
GEOSEARCH g BYPOLYGON 3 0 0 4 0 2 x
GEOSEARCH g FROMMEMBER a {TRIANGLE}
GEOSEARCH g {TRIANGLE} FROMLONLAT 1 1
GEOSEARCH g {TRIANGLE} BYRADIUS 1 m
GEOSEARCH g BYBOX 1 1 m {TRIANGLE}
GEOSEARCH g ASC ASC ASC BYPOLYGON 3
GEORADIUS g 1 1 1 km {TRIANGLE}
"""


def polygons(seed):
    """Of three to eight vertices, also ones that cross themselves, at several scales."""
    chance = random.Random(seed)
    lines = []
    for east, north, size in ((13, 52, 0.001), (0, 0, 1), (-70, -30, 10), (170, 75, 5)):

        def point(east=east, north=north, size=size):
            return " ".join(f"{at + chance.uniform(-size, size):.7f}" for at in (east, north))

        lines.append("GEOADD g " + " ".join(f"{point()} p{east}.{i}" for i in range(30)))
        for count in range(3, 9):
            vertices = " ".join(point() for _ in range(count))
            lines.append(f"GEOSEARCH g BYPOLYGON {count} {vertices} ASC WITHDIST")
    return lines


REDIS = {
    "conditions": (conditions, msetex, increx),
    "hashes_ex": (fields,),
    "newer_options": (sorted_sets, bitop),
    "newer_walk": (walk(8, 250),),
    "newer_lua": (lua,),
}
REDIS_DOOR = {"newer_introspection": (keys_of_commands,)}
VALKEY = {"valkey": (valkey, polygon_errors, polygons(9))}
