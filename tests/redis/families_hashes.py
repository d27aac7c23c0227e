"""Scripts about hashes, for families.py."""
import random

fields = """
HSET h a 1
HSET h a 2 b 3
HSET h b 4 c 5 c 6
HGET h a
HGET h c
HGET h nothing
HGET missing a
HMGET h a nothing b a
HMGET missing a b
HGETALL h
HGETALL missing
HLEN h
HLEN missing
HEXISTS h a
HEXISTS h nothing
HEXISTS missing a
HMSET h d 7 a 8
HGETALL h
HDEL h nothing
HDEL h a a b
HGETALL h
HDEL missing a
HSET h "" "" "a b" "\\x00\\xff\\r\\n"
HGETALL h
HDEL h c d "" "a b" more
EXISTS h
HSET h a 1
TYPE h
OBJECT ENCODING h
GET h
INCR h
GETRANGE h 0 -1
SET s v
HSET s a 1
HMSET s a 1
HGET s a
HMGET s a b
HGETALL s
HLEN s
HEXISTS s a
HDEL s a
MGET s h
HSET
HSET h
HSET h a
HSET h a 1 b
HMSET h a
HMSET h a 1 b
HSET s a 1 b
HGET h
HGET h a b
HMGET h
HGETALL
HGETALL h a
HLEN
HEXISTS h
HDEL h
SET h v
TYPE h
DEL h
HSET h a 1 b 2
RENAME h g
HGETALL g
COPY g h
HSET h a 5
HGETALL g
HGETALL h
EXPIRE h 100
HSET h c 3
TTL h
DEL h g
EXISTS h g
"""


def encoding():
    """How OBJECT ENCODING tells what a hash has been."""
    long = "x" * 65
    many = " ".join("f%d %d" % (i, i) for i in range(512))
    return [
        "HSET h a %s" % long[1:], "OBJECT ENCODING h", "HSET h b %s" % long, "OBJECT ENCODING h", "HDEL h b",
        "OBJECT ENCODING h", "HSET g %s 1" % long, "OBJECT ENCODING g", "HSET m %s" % many, "OBJECT ENCODING m",
        "HSET m f0 again", "OBJECT ENCODING m", "HSET m one more", "OBJECT ENCODING m", "HLEN m",
        "HMGET m f0 f511 f512 one", "COPY m n", "OBJECT ENCODING n", "HDEL n one f511 f0", "HLEN n", "HLEN m",
    ]


counters = """
HINCRBY h n 5
HINCRBY h n -7
HGETALL h
HSET h text abc empty "" float 1.5 max 9223372036854775807 min -9223372036854775808 spaces " 1" zeros 007
HINCRBY h text 1
HINCRBY h empty 1
HINCRBY h float 1
HINCRBY h spaces 1
HINCRBY h zeros 1
HINCRBY h max 1
HINCRBY h min -1
HINCRBY h max -1
HINCRBY h n x
HINCRBY h n 1.5
HINCRBY h n 9223372036854775808
HINCRBY h n
HINCRBY h n 1 2
HINCRBYFLOAT h n 1.25
HINCRBYFLOAT h new 1e3
HINCRBYFLOAT h float -1.5
HINCRBYFLOAT h text 1
HINCRBYFLOAT h empty 1
HINCRBYFLOAT h spaces 1
HINCRBYFLOAT h n x
HINCRBYFLOAT h n nan
HINCRBYFLOAT h n inf
HINCRBYFLOAT h n -inf
HINCRBYFLOAT h n ""
HINCRBYFLOAT h n 0.1
HINCRBYFLOAT h n
HGETALL h
HSET i inf inf nan nan
HINCRBYFLOAT i inf 1
HINCRBYFLOAT i nan 1
HGETALL i
HSETNX h n 1
HSETNX h fresh 1
HSETNX absent f v
HGETALL absent
HSETNX h n
HSETNX h n 1 2
HSTRLEN h text
HSTRLEN h empty
HSTRLEN h nothing
HSTRLEN absent2 f
HSTRLEN h
HKEYS h
HVALS h
HKEYS nothing
HVALS nothing
HKEYS
HVALS h x
SET s v
HINCRBY s n 1
HINCRBY s n x
HINCRBYFLOAT s n 1
HINCRBYFLOAT s n x
HSETNX s n 1
HSTRLEN s n
HKEYS s
HVALS s
"""

chance = """
HRANDFIELD nothing
HRANDFIELD nothing 3
HRANDFIELD nothing 3 WITHVALUES
HRANDFIELD nothing -3
HSET h a 1
HRANDFIELD h
HRANDFIELD h 1
HRANDFIELD h 5
HRANDFIELD h -3
HRANDFIELD h 0
HRANDFIELD h 1 WITHVALUES
HRANDFIELD h -2 WITHVALUES
HRANDFIELD h 0 WITHVALUES
HRANDFIELD h x
HRANDFIELD h 1 2
HRANDFIELD h 1 WITHVALUES x
HRANDFIELD h WITHVALUES
HRANDFIELD
HRANDFIELD h -9223372036854775808
HRANDFIELD h -4611686018427387905 WITHVALUES
HRANDFIELD h 4611686018427387904 WITHVALUES
HRANDFIELD h 9223372036854775807
HSET h b 2 c 3 d 4 e 5
?set HRANDFIELD h 5
?set HRANDFIELD h 100
?any HRANDFIELD h 3
?any HRANDFIELD h -20
?any HRANDFIELD h -20 WITHVALUES
SET str v
HRANDFIELD str
HRANDFIELD str 2
"""

walk_through = """
HSCAN nothing 0
HSET h a 1 ab 2 b "" "" 4
HSCAN h 0
HSCAN h 0 COUNT 1
HSCAN h 0 MATCH a*
HSCAN h 0 MATCH z*
HSCAN h x
HSCAN h
HSCAN h 0 COUNT 0
HSCAN h 0 COUNT x
HSCAN h 0 TYPE hash
SET str v
HSCAN str 0
HSCAN str x
"""


def steps(seed, length):
    """Hashes that grow and shrink, small and large."""
    r = random.Random(seed)
    keys = ["a", "b", "c"]

    def key():
        return r.choice(keys)

    def field():
        return "f%d" % r.randrange(400) if r.randrange(40) else "long%d" % r.randrange(9) + "x" * 520

    def value():
        return r.choice(["%d" % r.randrange(-20, 20)] * 9 + ["1.5", '""', "v" * r.choice([10, 70, 520])])

    def fields():
        return " ".join(field() for _ in range(r.choice([1, 2, 5, 40])))

    def pairs():
        return " ".join(field() + " " + value() for _ in range(r.choice([1, 1, 2, 5, 60])))

    requests = [
        (12, lambda: "HSET %s %s" % (key(), pairs())),
        (1, lambda: "HMSET %s %s" % (key(), pairs())),
        (2, lambda: "HSETNX %s %s %s" % (key(), field(), value())),
        (2, lambda: "HINCRBY %s %s %d" % (key(), field(), r.randrange(-5, 5))),
        (2, lambda: "HINCRBYFLOAT %s %s 0.5" % (key(), field())),
        (8, lambda: "HDEL %s %s" % (key(), fields())),
        (3, lambda: "HGET %s %s" % (key(), field())),
        (3, lambda: "HMGET %s %s" % (key(), fields())),
        (1, lambda: "HSTRLEN %s %s" % (key(), field())),
        (1, lambda: "HEXISTS %s %s" % (key(), field())),
        (3, lambda: "HLEN %s" % key()),
        (1, lambda: "OBJECT ENCODING %s" % key()),
        (1, lambda: "DEL %s" % key()),
        (1, lambda: "COPY %s %s REPLACE" % (key(), key())),
    ]
    weighted = [make for weight, make in requests for _ in range(weight)]
    return [r.choice(weighted)() for _ in range(length)]


FAMILIES = {
    "hashes": (fields, encoding(), counters),
    "hashes_chance": (chance,),
    "hashes_scan": (walk_through,),
    "hashes_walk": (steps(20261223, 600),),
}
