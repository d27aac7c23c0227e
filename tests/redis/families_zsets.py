"""What the golden transcripts ask about sorted sets."""
import random

LONG = "x" * 70

zsets = """
ZADD z 1 a 2 b 3 c
ZADD z 1 a
ZADD z 5 a 6 d
ZADD z CH 1 a 6 d 7 e
ZADD z NX 9 a 9 f
ZADD z XX 9 a 9 g
ZADD z XX CH 8 a 9 g
ZADD z GT 1 a
ZADD z GT CH 10 a 1 h
ZADD z LT CH 11 a 5 h
ZADD z LT CH 2 a
ZADD z XX GT CH 3 a 3 i
ZADD z XX LT CH 3 a 3 i
ZADD z INCR 2 a
ZADD z INCR 2 new
ZADD z NX INCR 2 a
ZADD z XX INCR 2 missing
ZADD z GT INCR -1 a
ZADD z LT INCR 1 a
ZADD z LT INCR -1 a
ZADD z XX INCR 2 a
ZADD nokey XX INCR 2 a
ZADD nokey XX 2 a
EXISTS nokey
ZADD z NX XX 1 a
ZADD z GT LT 1 a
ZADD z NX GT 1 a
ZADD z NX LT 1 a
ZADD z INCR 1 a 2 b
ZADD z CH
ZADD z 1
ZADD z 1 a 2
ZADD z CH 1
ZADD z CH NX
ZADD z x a
ZADD z 1 a x b
ZADD z "" a
ZADD z " 1" a
ZADD z "1 " a
ZADD z nan a
ZADD z 0x10 hex
ZSCORE z hex
ZADD z +5 plus
ZSCORE z plus
ZADD z 1e400 a
ZADD z 1e-400 a
ZADD z -1e400 a
ZADD z 1e308 high
ZSCORE z high
ZADD z inf i -inf j +inf k infinity l Infinity m -Infinity n
ZSCORE z i
ZSCORE z j
ZINCRBY z -inf i
ZADD z INCR -inf i
ZINCRBY z +inf i
ZINCRBY z 1 i
ZINCRBY z 1.5 a
ZINCRBY z x a
ZINCRBY z lt a
ZINCRBY z nan a
ZINCRBY z 1
ZINCRBY new 3 m
ZRANGE new 0 -1 WITHSCORES
ZCARD z
ZCARD nothing
ZSCORE z nothing
ZSCORE nothing a
ZMSCORE z a nothing b
ZMSCORE nothing a b
ZMSCORE z
ZRANK z a
ZRANK z nothing
ZRANK nothing a
ZREVRANK z a
ZREVRANK z nothing
ZREVRANK nothing a
ZRANK z
ZRANK z a b c
ZREM z a nothing b a
ZREM z nothing
ZREM nothing a
ZREM z
ZRANGE z 0 -1 WITHSCORES
TYPE z
OBJECT ENCODING z
DEL z
ZADD z 0 a -0 b 0 c
ZRANGE z 0 -1 WITHSCORES
ZADD z CH -0 a 0 b
ZRANGE z 0 -1 WITHSCORES
ZSCORE z b
ZINCRBY z 0 b
DEL z
ZADD z 0.1 a 0.2 b 3.0 c 3.14159265358979 d 1e20 e 1e17 f 1e16 g 123456789012345678 h 1e-5 i 0.0001 j
ZRANGE z 0 -1 WITHSCORES
ZINCRBY z 0.2 a
ZADD z 9007199254740993 big 4503599627370497 big2 -9007199254740993 neg 9223372036854775807 max -9223372036854775808 min
ZRANGE z 0 -1 WITHSCORES
SET str v
ZADD str 1 a
ZADD str x a
ZINCRBY str 1 a
ZCARD str
ZSCORE str a
ZMSCORE str a
ZRANK str a
ZREM str a
ZRANGE str 0 -1
DEL z
ZADD z 1 short
OBJECT ENCODING z
ZADD z 1 LONG
OBJECT ENCODING z
ZREM z LONG
OBJECT ENCODING z
ZADD z 1 ""
ZSCORE z ""
ZADD z 1 "\\x00\\xff\\r\\n"
ZRANGE z 0 -1
ZREM z short "" "\\x00\\xff\\r\\n"
EXISTS z
ZADD
ZADD z
ZCARD
ZSCORE z
""".replace("LONG", LONG)

ranges = """
ZADD z 1 a 2 b 2 c 3 d 4 e 5 f
ZRANGE z 0 -1
ZRANGE z 0 -1 WITHSCORES
ZRANGE z 1 3
ZRANGE z -2 -1 withscores
ZRANGE z 3 1
ZRANGE z 10 20
ZRANGE z -100 2
ZRANGE z -100 -90
ZRANGE z 0 -1 REV
ZRANGE z 0 1 REV WITHSCORES
ZRANGE z 0 1 REV REV
ZRANGE z x 1
ZRANGE z 0 x
ZRANGE z 0
ZRANGE z 0 -1 LIMIT 0 1
ZRANGE z 0 -1 LIMIT 0 -1
ZRANGE z 0 -1 LIMIT 1
ZRANGE z 0 -1 what
ZRANGE nothing 0 -1
ZRANGE z 2 4 BYSCORE
ZRANGE z (2 4 BYSCORE WITHSCORES
ZRANGE z 2 (4 BYSCORE
ZRANGE z (2 (3 BYSCORE
ZRANGE z (2 (2 BYSCORE
ZRANGE z 2 2 BYSCORE
ZRANGE z 4 2 BYSCORE
ZRANGE z 4 2 BYSCORE REV
ZRANGE z 4 2 REV BYSCORE WITHSCORES
ZRANGE z -inf +inf BYSCORE LIMIT 1 2
ZRANGE z -inf +inf BYSCORE LIMIT 1 -1
ZRANGE z -inf +inf BYSCORE LIMIT -1 2
ZRANGE z -inf +inf BYSCORE LIMIT 0 0
ZRANGE z -inf +inf BYSCORE LIMIT 10 1
ZRANGE z +inf -inf BYSCORE REV LIMIT 1 2
ZRANGE z x 2 BYSCORE
ZRANGE z 1 (x BYSCORE
ZRANGE z nan 2 BYSCORE
ZRANGE z "" 2 BYSCORE
ZRANGE z ( 2 BYSCORE
ZRANGE z " 1" 2 BYSCORE
ZRANGE z 1 "2 " BYSCORE
ZRANGE z 0 -1 BYSCORE BYLEX
ZRANGE z - + BYLEX BYSCORE
ZRANGE z - + BYLEX WITHSCORES
ZRANGE z 1 2 BYSCORE LIMIT x 1
ZRANGE z 1 2 BYSCORE LIMIT 1 x
ZRANGEBYSCORE z 2 4
ZRANGEBYSCORE z 2 4 WITHSCORES
ZRANGEBYSCORE z (2 +inf WITHSCORES LIMIT 0 2
ZRANGEBYSCORE z 2 4 LIMIT 1 1 WITHSCORES
ZRANGEBYSCORE z 2 4 LIMIT 1
ZRANGEBYSCORE z 2 4 REV
ZRANGEBYSCORE z 2 4 BYSCORE
ZRANGEBYSCORE z x 4
ZRANGEBYSCORE nothing 1 2
ZRANGEBYSCORE z 1
ZREVRANGEBYSCORE z 4 2
ZREVRANGEBYSCORE z 2 4
ZREVRANGEBYSCORE z +inf (1 WITHSCORES LIMIT 1 2
ZREVRANGEBYSCORE z 4
ZREVRANGE z 0 -1
ZREVRANGE z 0 1 WITHSCORES
ZREVRANGE z 1 -2
ZREVRANGE z 0 1 REV
ZREVRANGE z 0 1 LIMIT 1 1
ZREVRANGE nothing 0 1
ZCOUNT z 2 3
ZCOUNT z (2 3
ZCOUNT z -inf +inf
ZCOUNT z 3 2
ZCOUNT z x 2
ZCOUNT z 1 x
ZCOUNT nothing 1 2
ZCOUNT z 1
ZADD l 0 a 0 b 0 c 0 d 0 ab 0 "" 0 aa
ZRANGEBYLEX l - +
ZRANGEBYLEX l [a [b
ZRANGEBYLEX l (a [b
ZRANGEBYLEX l [a (b
ZRANGEBYLEX l (a (aa
ZRANGEBYLEX l [b [a
ZRANGEBYLEX l + -
ZRANGEBYLEX l - [aa LIMIT 1 1
ZRANGEBYLEX l [ [z
ZRANGEBYLEX l ( [z
ZRANGEBYLEX l a b
ZRANGEBYLEX l [a b
ZRANGEBYLEX l -a +
ZRANGEBYLEX l - ++
ZRANGEBYLEX l "" +
ZRANGEBYLEX l - + WITHSCORES
ZRANGEBYLEX nothing - +
ZREVRANGEBYLEX l + -
ZREVRANGEBYLEX l [b [a
ZREVRANGEBYLEX l (b (a LIMIT 0 1
ZREVRANGEBYLEX l [a [b
ZRANGE l [a [b BYLEX
ZRANGE l [b [a BYLEX REV
ZRANGE l + - BYLEX REV LIMIT 1 3
ZRANGE l x y BYLEX
ZLEXCOUNT l - +
ZLEXCOUNT l [a [b
ZLEXCOUNT l (a +
ZLEXCOUNT l + -
ZLEXCOUNT l x y
ZLEXCOUNT nothing - +
ZRANGESTORE d z 0 -1
ZRANGE d 0 -1 WITHSCORES
ZRANGESTORE d z 1 2 REV
ZRANGE d 0 -1 WITHSCORES
ZRANGESTORE d z 2 3 BYSCORE LIMIT 1 5
ZRANGE d 0 -1 WITHSCORES
ZRANGESTORE d l [a [b BYLEX
ZRANGE d 0 -1 WITHSCORES
ZRANGESTORE d z 10 20
EXISTS d
ZRANGESTORE d nothing 0 -1
ZRANGESTORE d z 0 -1
ZRANGESTORE d nothing 0 -1
EXISTS d
ZRANGESTORE z z 0 2
ZRANGE z 0 -1
ZRANGESTORE d z 0 -1 WITHSCORES
ZRANGESTORE d z 0
ZRANGESTORE d z x y
ZRANGESTORE d z 0 -1 LIMIT 0 1
ZRANGESTORE d z 0 -1 what
SET str v
ZRANGESTORE str z 0 -1
TYPE str
SET str v
ZRANGESTORE d str 0 -1
EXPIRE d 100
ZRANGESTORE d z 0 -1
TTL d
ZRANGE str 0 -1
ZRANGEBYSCORE str 0 1
ZCOUNT str 0 1
ZLEXCOUNT str - +
DEL z
ZADD z 1 a 2 b 3 c 4 d 5 e 6 f
ZREMRANGEBYRANK z 0 0
ZREMRANGEBYRANK z -1 -1
ZREMRANGEBYRANK z 5 9
ZREMRANGEBYRANK z x 9
ZREMRANGEBYRANK nothing 0 1
ZREMRANGEBYSCORE z (2 3
ZREMRANGEBYSCORE z x 3
ZREMRANGEBYSCORE z 10 20
ZREMRANGEBYSCORE z 1
ZRANGE z 0 -1
ZREMRANGEBYSCORE z -inf inf
EXISTS z
ZREMRANGEBYLEX l [a (b
ZREMRANGEBYLEX l x y
ZREMRANGEBYLEX l + -
ZRANGE l 0 -1
ZREMRANGEBYLEX l - +
EXISTS l
ZREMRANGEBYLEX str - +
ZREMRANGEBYRANK str 0 1
ZREMRANGEBYSCORE str 0 1
"""

pops = """
ZPOPMIN nothing
ZPOPMIN nothing 1
ZPOPMIN nothing 0
ZPOPMAX nothing
ZADD z 1 a 2 b 3 c 4 d 5 e 6 f 7 g
ZPOPMIN z
ZPOPMAX z
ZPOPMIN z 0
ZPOPMIN z 1
ZPOPMAX z 2
ZPOPMIN z -1
ZPOPMIN z x
ZPOPMIN z 1 2
ZPOPMIN
ZPOPMIN z 100
EXISTS z
SET str v
ZPOPMIN str
ZPOPMIN str 0
ZPOPMAX str 1
ZMPOP 1 nothing MIN
ZMPOP 2 nothing nothing2 MAX COUNT 3
ZADD z 1 a 2 b 3 c 4 d 5 e 6 f 7 g
ZADD y 1 x
ZMPOP 1 z MIN
ZMPOP 1 z max
ZMPOP 2 nothing z MIN COUNT 2
ZMPOP 2 y z MAX COUNT 5
ZMPOP 2 y z MAX COUNT 5
EXISTS y z
ZADD z 1 a
ZMPOP 1 z
ZMPOP 1 z MINN
ZMPOP 0 z MIN
ZMPOP -1 z MIN
ZMPOP x z MIN
ZMPOP 2 z MIN
ZMPOP 3 z MIN
ZMPOP 1 z MIN COUNT
ZMPOP 1 z MIN COUNT 0
ZMPOP 1 z MIN COUNT -1
ZMPOP 1 z MIN COUNT x
ZMPOP 1 z MIN COUNT 1 COUNT 1
ZMPOP 1 z MIN what 1
ZMPOP 1 str MIN
ZMPOP 2 nothing str MIN
ZMPOP 2 z str MIN
ZMPOP 9223372036854775807 z MIN
ZMPOP 1
"""

combined = """
ZADD a 1 x 2 y 3 z
ZADD b 10 y 20 z 30 w
ZADD c 100 z
SADD s x y q
SADD n 1 2 3
SET str v
ZUNION 2 a b
ZUNION 2 a b WITHSCORES
ZUNION 2 a b WEIGHTS 2 3 WITHSCORES
ZUNION 2 a b AGGREGATE MIN WITHSCORES
ZUNION 2 a b AGGREGATE MAX WITHSCORES
ZUNION 2 a b aggregate sum weights 1 -1 withscores
ZUNION 2 a s WITHSCORES
ZUNION 2 a s WEIGHTS 1 5 WITHSCORES
ZUNION 1 s WITHSCORES
ZUNION 1 n WITHSCORES
ZUNION 2 a nothing WITHSCORES
ZUNION 1 nothing
ZUNION 2 a a WITHSCORES
ZUNION 2 a str
ZUNION 2 nothing str
ZUNION 0 a
ZUNION -1 a
ZUNION x a
ZUNION 3 a b
ZUNION 2 a
ZUNION 2 a b WEIGHTS 1
ZUNION 2 a b WEIGHTS 1 x
ZUNION 2 a b WEIGHTS 1 2 3
ZUNION 2 a b WEIGHTS 1 nan
ZUNION 2 a b AGGREGATE
ZUNION 2 a b AGGREGATE avg
ZUNION 2 a b what
ZUNION 2 a b WITHSCORES WITHSCORES
ZUNION 2 a b WEIGHTS inf -inf WITHSCORES
ZINTER 2 a b
ZINTER 2 a b WITHSCORES
ZINTER 3 a b c WITHSCORES
ZINTER 3 a b c WEIGHTS 1 2 3 AGGREGATE MAX WITHSCORES
ZINTER 2 a b AGGREGATE MIN WITHSCORES
ZINTER 2 a s WITHSCORES
ZINTER 2 s a WEIGHTS 2 1 WITHSCORES
ZINTER 2 a nothing WITHSCORES
ZINTER 2 a a WITHSCORES
ZINTER 2 a str
ZINTER 0 a
ZINTER 2 a b LIMIT 1
ZDIFF 2 a b
ZDIFF 2 a b WITHSCORES
ZDIFF 3 a b c WITHSCORES
ZDIFF 2 a c WITHSCORES
ZDIFF 2 s a WITHSCORES
ZDIFF 2 a s WITHSCORES
ZDIFF 2 a nothing WITHSCORES
ZDIFF 2 nothing a
ZDIFF 2 a a
ZDIFF 2 a str
ZDIFF 2 nothing str
ZDIFF 2 a b WEIGHTS 1 2
ZDIFF 2 a b AGGREGATE MIN
ZDIFF 0 a
ZDIFF 3 a b
ZUNIONSTORE d 2 a b
ZRANGE d 0 -1 WITHSCORES
ZUNIONSTORE d 2 a b WEIGHTS 0.5 2 AGGREGATE MAX
ZRANGE d 0 -1 WITHSCORES
ZUNIONSTORE d 2 a b WITHSCORES
ZUNIONSTORE d 2 a s WEIGHTS inf 0
ZRANGE d 0 -1 WITHSCORES
ZUNIONSTORE d 1 nothing
EXISTS d
ZUNIONSTORE a 2 a b
ZRANGE a 0 -1 WITHSCORES
ZUNIONSTORE str 1 a
TYPE str
SET str v
ZUNIONSTORE d 1 str
ZUNIONSTORE d 0 a
ZUNIONSTORE d x a
ZUNIONSTORE d 3 a b
ZUNIONSTORE d 1
ZUNIONSTORE d 1 a WEIGHTS
ZINTERSTORE d 2 a b
ZRANGE d 0 -1 WITHSCORES
ZINTERSTORE d 2 a s WEIGHTS 2 0
ZRANGE d 0 -1 WITHSCORES
ZINTERSTORE d 2 a nothing
EXISTS d
ZINTERSTORE d 0 a
ZINTERSTORE d 2 a str
ZINTERSTORE str 1 a
TYPE str
ZDIFFSTORE d 2 a c
ZRANGE d 0 -1 WITHSCORES
ZDIFFSTORE d 2 a a
EXISTS d
ZDIFFSTORE d 2 a c WITHSCORES
ZDIFFSTORE d 0 a
ZDIFFSTORE a 2 a b
EXISTS a
ZADD a 1 x 2 y 3 z
ZINTERCARD 2 a b
ZINTERCARD 2 a b LIMIT 1
ZINTERCARD 2 a b LIMIT 0
ZINTERCARD 2 a b LIMIT -1
ZINTERCARD 2 a b LIMIT x
ZINTERCARD 2 a b LIMIT
ZINTERCARD 2 a b WITHSCORES
ZINTERCARD 2 a s
ZINTERCARD 2 a nothing
ZINTERCARD 0 a
ZINTERCARD 3 a b
ZINTERCARD x a
ZINTERCARD 2 a b LIMIT 1 LIMIT 2
ZADD i inf x
ZADD j -inf x
ZUNION 2 i j WITHSCORES
ZINTER 2 i j WITHSCORES
ZUNION 2 i j WEIGHTS 0 1 WITHSCORES
EXPIRE d 100
ZUNIONSTORE d 1 a
TTL d
"""

chance = """
ZRANDMEMBER nothing
ZRANDMEMBER nothing 3
ZRANDMEMBER nothing 3 WITHSCORES
ZADD z 1.5 a
ZRANDMEMBER z
ZRANDMEMBER z 1
ZRANDMEMBER z 5
ZRANDMEMBER z -3
ZRANDMEMBER z 0
ZRANDMEMBER z 1 WITHSCORES
ZRANDMEMBER z -2 WITHSCORES
ZRANDMEMBER z 0 WITHSCORES
ZRANDMEMBER z x
ZRANDMEMBER z 1 2
ZRANDMEMBER z 1 WITHSCORES x
ZRANDMEMBER z WITHSCORES
ZRANDMEMBER
ZRANDMEMBER z -9223372036854775808
ZRANDMEMBER z -4611686018427387905 WITHSCORES
ZRANDMEMBER z 4611686018427387904 WITHSCORES
ZRANDMEMBER z 9223372036854775807
ZADD z 2 b 3 c 4 d 5 e
?set ZRANDMEMBER z 5
?set ZRANDMEMBER z 100
?any ZRANDMEMBER z 3
?any ZRANDMEMBER z -20
?any ZRANDMEMBER z -20 WITHSCORES
SET str v
ZRANDMEMBER str
ZRANDMEMBER str 2
"""

walk_through = """
ZSCAN nothing 0
ZADD z 1 a 2.5 b 3 c inf d -0 e 1e20 f
ZSCAN z 0
ZSCAN z 0 COUNT 1
ZSCAN z 0 MATCH a*
ZSCAN z 0 MATCH z*
ZSCAN z x
ZSCAN z
ZSCAN z 0 COUNT 0
ZSCAN z 0 COUNT x
ZSCAN z 0 TYPE zset
SET str v
ZSCAN str 0
ZSCAN str x
"""


def steps(seed, length):
    """Sorted sets that grow, shrink and meet, small and large."""
    r = random.Random(seed)
    keys = ["a", "b", "c"]

    def key():
        return r.choice(keys)

    def member():
        return "m%d" % r.randrange(400) if r.randrange(10) else "long%d" % r.randrange(20) + LONG

    def score():
        return r.choice(["%d" % r.randrange(-20, 20), "%.3g" % r.uniform(-50, 50), "0", "inf"])

    def pairs():
        return " ".join(score() + " " + member() for _ in range(r.choice([1, 1, 2, 5, 40])))

    def edges():
        low, high = sorted(r.randrange(-25, 25) for _ in range(2))
        return "%s%d %s%d" % (r.choice(["", "("]), low, r.choice(["", "("]), high)

    def places():
        return "%d %d" % (r.randrange(-30, 30), r.randrange(-30, 30))

    def some_keys():
        count = r.randrange(1, 4)
        return "%d %s" % (count, " ".join(key() for _ in range(count)))

    def option():
        return r.choice(["", "", "", " WITHSCORES"])

    requests = [
        (12, lambda: "ZADD %s %s" % (key(), pairs())),
        (2, lambda: "ZADD %s %s CH %s" % (key(), r.choice(["NX", "XX", "GT", "LT", "XX GT"]), pairs())),
        (2, lambda: "ZINCRBY %s %d %s" % (key(), r.randrange(-5, 5), member())),
        (4, lambda: "ZREM %s %s" % (key(), " ".join(member() for _ in range(r.randrange(1, 30))))),
        (2, lambda: "ZSCORE %s %s" % (key(), member())),
        (2, lambda: "ZRANK %s %s" % (key(), member())),
        (1, lambda: "ZREVRANK %s %s" % (key(), member())),
        (2, lambda: "ZCARD %s" % key()),
        (2, lambda: "ZRANGE %s %s%s%s" % (key(), places(), option(), r.choice(["", " REV"]))),
        (2, lambda: "ZRANGEBYSCORE %s %s%s" % (key(), edges(), option())),
        (1, lambda: "ZRANGEBYSCORE %s %s LIMIT %d 7" % (key(), edges(), r.randrange(9))),
        (2, lambda: "ZCOUNT %s %s" % (key(), edges())),
        (1, lambda: "ZREMRANGEBYSCORE %s %s" % (key(), edges())),
        (1, lambda: "ZREMRANGEBYRANK %s %s" % (key(), places())),
        (2, lambda: "ZPOPMIN %s %d" % (key(), r.randrange(9))),
        (2, lambda: "ZPOPMAX %s" % key()),
        (1, lambda: "OBJECT ENCODING %s" % key()),
        (1, lambda: "DEL %s" % key()),
        (1, lambda: "COPY %s %s REPLACE" % (key(), key())),
        (1, lambda: "ZUNIONSTORE %s %s" % (key(), some_keys())),
        (1, lambda: "ZINTERSTORE %s %s AGGREGATE MAX" % (key(), some_keys())),
        (1, lambda: "ZDIFFSTORE %s %s" % (key(), some_keys())),
        (1, lambda: "ZUNION %s AGGREGATE MIN WITHSCORES" % some_keys()),
        (1, lambda: "ZRANGESTORE %s %s %s" % (key(), key(), places())),
        (1, lambda: "ZRANGE %s 0 -1 WITHSCORES" % key()),
    ]
    weighted = [make for weight, make in requests for _ in range(weight)]
    return [r.choice(weighted)() for _ in range(length)]


FAMILIES = {
    "zsets": [zsets],
    "zsets_ranges": [ranges],
    "zsets_pops": [pops],
    "zsets_combined": [combined],
    "zsets_chance": [chance],
    "zsets_scan": [walk_through],
    "zsets_walk": [steps(20260803, 500)],
}
