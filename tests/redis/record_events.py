#!/usr/bin/env python3
"""Record events.txt: which keyspace notifications a real Redis or Valkey sends for each command.

A `>` line is a command, in redis-cli's quoting; each `=` line behind it an event: its class, as in
notify-keyspace-events, database, name and key. src/model/kv/redis/notices_test.c replays it.
"""
import os

import record
import transcript

HERE = os.path.dirname(os.path.abspath(__file__))
CLASSES = "g$lshztxnm"

SCRIPT = """
SET k v
SET k v
SET k v NX
SET new v NX
SET k v EX 100
SET k v KEEPTTL
SET k v PXAT 33177117420000
SET k v XX GET
SETNX k v
SETNX n1 v
SETEX k 100 v
PSETEX k 100000 v
GETSET k w
GETSET n2 w
MSET k 1 a 2 a 3
MSETNX k 1 z 2
MSETNX y 1 z 2
APPEND k 1
APPEND n3 1
SETRANGE k 1 x
SETRANGE k 1 ""
SETRANGE n4 0 ""
SET i 1
INCR i
INCRBY i 5
DECR i
DECRBY i 2
INCRBYFLOAT i 1.5
INCR n5
INCR k
GETDEL i
GETDEL i
SET g v
GETEX g
GETEX g EX 100
GETEX g PERSIST
GETEX g PERSIST
GETEX g EXAT 1
SETBIT b 7 1
SETBIT b 7 1
BITOP AND b2 b b
BITOP OR b2 nothing
BITOP OR b2 nothing
BITFIELD b SET u8 0 5 GET u8 0
BITFIELD b GET u8 0
BITFIELD b INCRBY u2 0 1 OVERFLOW FAIL INCRBY u2 0 100
PFADD h 1 2
PFADD h 1 2
PFMERGE h2 h
PFCOUNT h
DEL k a nothing
UNLINK y z
EXPIRE h 100
EXPIRE nothing 100
EXPIRE h 100 NX
PEXPIREAT h 33177117420000
PERSIST h
PERSIST h
EXPIRE h -1
SET r v
RENAME r r2
SET r3 v
RENAME r2 r3
RENAMENX r3 r4
RENAME r4 r4
SET r5 v
RENAMENX r4 r5
COPY r4 r6
COPY r4 r5
COPY r4 r5 REPLACE
COPY r4 r4 DB 3
MOVE r4 3
MOVE r6 3
DEL r5
RPUSH l 1 2 3
RPUSH l 4
LPUSH l 0
LPUSHX nothing 0
LPUSHX l 0
RPUSHX l 0
LINSERT l BEFORE 2 x
LINSERT l BEFORE none x
LSET l 0 a
LREM l 0 none
LREM l 0 a
LTRIM l 0 3
LPOP l
RPOP l 1
LPOP l 0
LMOVE l l2 LEFT RIGHT
RPOPLPUSH l l2
LMOVE l2 l2 LEFT RIGHT
LMPOP 2 nothing l2 LEFT COUNT 5
RPUSH l 1
RPOP l
RPUSH l 1
LREM l 0 1
RPUSH l 1
LTRIM l 5 6
RPUSH l 1
BLPOP l 0
RPUSH l 1
BLMOVE l l2 LEFT LEFT 0
BRPOPLPUSH l2 l 0
BLMPOP 0 1 l RIGHT
SADD s 1 2 3 4 5 6
SADD s 1
SREM s 1 9
SREM s 9
SPOP s
SPOP s 1
SPOP s 0
SMOVE s s2 nothing
SADD m one
SMOVE m s2 one
SADD m one
SMOVE m s2 one
SMOVE s2 s2 one
SREM s2 one
SINTERSTORE s3 s s
SINTERSTORE s3 s nothing
SINTERSTORE s3 s nothing
SUNIONSTORE s3 s
SUNIONSTORE s3 s s3
SDIFFSTORE s3 s s
SPOP s 100
HSET h a 1 b 2
HSET h a 1
HSETNX h a 1
HSETNX h c 1
HMSET h d 1
HINCRBY h a 1
HINCRBYFLOAT h a 1.5
HDEL h nothing
HDEL h a b
HDEL h c d
ZADD z 1 a 2 b 3 c 4 d 5 e 6 f
ZADD z 1 a
ZADD z 2 a
ZADD z XX 1 none
ZADD z INCR 1 a
ZADD z NX INCR 1 a
ZINCRBY z 1 a
ZREM z nothing
ZREM z a
ZPOPMIN z
ZPOPMAX z 1
ZPOPMIN z 0
ZPOPMIN nothing
ZRANGESTORE z2 z 0 -1
ZRANGESTORE z2 z 10 20
ZRANGESTORE z2 z 10 20
ZUNIONSTORE z2 1 z
ZINTERSTORE z2 2 z nothing
ZDIFFSTORE z2 1 z
ZREMRANGEBYRANK z2 0 0
ZREMRANGEBYSCORE z2 0 0
ZREMRANGEBYSCORE z2 -inf inf
ZREMRANGEBYLEX z [d [d
ZMPOP 1 z MIN
ZADD z 1 a
ZREM z a c d e
BZPOPMIN nothing 0.01
ZADD z 1 a
BZPOPMIN z 0
ZADD z 1 a 2 b
BZMPOP 0 1 z MAX
BZPOPMAX z 0
GEOADD g 13.361389 38.115556 p
GEOSEARCHSTORE g2 g FROMMEMBER p BYRADIUS 1 km
GEORADIUS g 15 37 200 km STORE g3
GEORADIUS g 1 1 1 km STORE g3
GEORADIUS g 1 1 1 km STORE g3
GEOSEARCHSTORE g2 g FROMLONLAT 1 1 BYRADIUS 1 km
RPUSH l 3 1 2
SORT l STORE l2
SORT nothing STORE l2
SORT nothing STORE l2
XADD x 1-1 a 1
XADD x MAXLEN 1 2-1 a 1
XADD x MAXLEN 5 3-1 a 1
XADD nothing NOMKSTREAM 3-1 a 1
XTRIM x MAXLEN 1
XTRIM x MAXLEN 1
XDEL x 9-9
XSETID x 5-0
XGROUP CREATE x g 0
XGROUP CREATE x2 g $ MKSTREAM
XGROUP SETID x g 0
XGROUP CREATECONSUMER x g c
XGROUP CREATECONSUMER x g c
XREADGROUP GROUP g d STREAMS x >
XREADGROUP GROUP g d STREAMS x >
XACK x g 3-1
XADD x 6-1 a 1
XREADGROUP GROUP g d COUNT 1 STREAMS x >
XCLAIM x g e 0 6-1
XAUTOCLAIM x g f 0 0
XGROUP DELCONSUMER x g none
XGROUP DELCONSUMER x g e
XGROUP DESTROY x g
XGROUP DESTROY x g
XDEL x 3-1 6-1
SET d v
RESTORE dump 0 "\\x00\\x01v\\n\\x00\\x16W\\xb8W\\x85\\xc7\\x0f\\xcb"
SET t v PX 50
!wait 150
GET t
EXISTS t
SET t v PX 50
!wait 150
SET t w
GET nothing
MGET nothing t
HGET nothing a
TTL nothing
EVAL "redis.call('set', KEYS[1], 1) redis.call('del', KEYS[1])" 1 e
EVAL "redis.call('set', KEYS[1], 1) return redis.call('incr', KEYS[2])" 2 e d
SELECT 2
SET k v
MOVE k 0
SWAPDB 0 2
FLUSHDB
SELECT 0
FLUSHALL
"""

# Commands that Redis 7.0 lacks, by the server that records them. Redis 8.8 tells MSETEX's `expire`
# before its `set`; we keep the order of SET, as Valkey does, so that a feed can be replayed.
NEWER = {
    "redis-8.8": """
SET s keepttl IFNE v EX 100
SET s v IFEQ keepttl EX 100
SET s v IFEQ other
SET s v IFEQ v KEEPTTL
DELEX s IFNE v
DELEX s IFEQ v
INCREX i
INCREX i EX 100
INCREX i
INCREX i EX 100 ENX
INCREX i PERSIST
INCREX i PERSIST
INCREX i UBOUND 0
INCREX i BYFLOAT 1 EX 100
BITOP DIFF b i i
INCREX i EXAT 1
INCREX i EXAT 1
HSETEX h FIELDS 3 a 1 b 2 c 3
HSETEX h EX 100 FIELDS 1 a 1
HSETEX h KEEPTTL FIELDS 1 a 1
HSETEX h FNX FIELDS 1 a 1
HSETEX h EXAT 1 FIELDS 1 a 1
HEXPIRE h 0 FIELDS 1 c
HSETEX h EXAT 1 FIELDS 1 b 1
HSETEX h EX 100 FIELDS 3 a 1 b 2 c 3
HGETEX h FIELDS 1 a
HGETEX h PERSIST FIELDS 1 a
HGETEX h PERSIST FIELDS 1 a
HGETEX h EX 100 FIELDS 1 a
HGETEX h EX 100 FIELDS 1 missing
HGETEX h EX 0 FIELDS 1 a
HGETDEL h FIELDS 1 missing
HGETDEL h FIELDS 1 b
HGETDEL h FIELDS 1 c
XADD x 1-1 f v
XADD x 2-1 f v
XADD x 3-1 f v
XADD x 4102444800000-0 f v
XGROUP CREATE x g 0
XREADGROUP GROUP g c STREAMS x >
XNACK x g FAIL IDS 1 1-1
XREADGROUP GROUP g d CLAIM 100000 STREAMS x >
XDELEX x ACKED IDS 1 1-1
XACKDEL x g IDS 1 1-1
XDELEX x IDS 1 2-1
XACKDEL x g IDS 1 2-1
XTRIM x MAXLEN 0 ACKED
XTRIM x MAXLEN 1 DELREF
XCFGSET x IDMP-MAXSIZE 5
XIDMPRECORD x p i 4102444800000-0
XADD x IDMP p i * f v
XADD x IDMP p j * f v
FLUSHALL
""",
    "valkey-9.1": """
MSETEX 2 a 1 b 2 EX 100
MSETEX 2 a 1 b 2 KEEPTTL
MSETEX 2 a 1 c 2 NX
MSETEX 2 a 1 c 2
DELIFEQ a 2
DELIFEQ a 1
FLUSHALL
""",
}


def play(port, script, chosen):
    """For each line of the script the events of one class."""
    commands = transcript.Connection("127.0.0.1", port, 2)
    listener = transcript.Connection("127.0.0.1", port, 2)
    commands.ask(transcript.encode([b"FLUSHALL"]))
    commands.ask(transcript.encode([b"CONFIG", b"SET", b"notify-keyspace-events", b"E" + chosen.encode()]))
    listener.ask(transcript.encode([b"PSUBSCRIBE", b"__keyevent@*", ]))
    listener.ask(transcript.encode([b"SUBSCRIBE", b"end"]))
    out = []
    for line in script.strip().split("\n"):
        if line.startswith("!wait "):
            import time
            time.sleep(int(line[6:]) / 1000)
        else:
            commands.ask(transcript.encode(transcript.split(line)))
        commands.ask(transcript.encode([b"PUBLISH", b"end", b""]))
        events = []
        while True:
            _, parts = transcript.elements(listener.read_reply())
            words = [p.split(b"\r\n", 1)[1][:-2] for p in parts]
            if words[0] == b"message":
                break
            db, event = words[2][len("__keyevent@"):].split(b"__:")
            events.append("%s %s %s" % (db.decode(), event.decode(), words[3].decode()))
        out.append(events)
    for c in (commands, listener):
        c.close()
    return out


def record_script(program, script):
    process, port = record.start_server(program)
    try:
        all_together = play(port, script, "A" + "mn")
        each = {c: play(port, script, c) for c in CLASSES}
    finally:
        process.kill()
        process.wait()
    out = ["# Recorded from %s by tests/redis/record_events.py: do not edit." % record.version_of(program)]
    for i, line in enumerate(script.strip().split("\n")):
        out.append("@ wait " + line[6:] if line.startswith("!wait") else "> " + " ".join(transcript.quote(w) for w in transcript.split(line)))
        for event in all_together[i]:
            of = [c for c in CLASSES if event in each[c][i]]
            out.append("= %s %s" % (of[0] if of else "?", event))
    return out


def main():
    out = record_script("redis-server", SCRIPT)
    for server, script in NEWER.items():
        out += record_script(record.peers.server_program(server), script)
    with open(os.path.join(HERE, "events.txt"), "w", encoding="latin-1", newline="\n") as f:
        f.write("\n".join(out) + "\n")


if __name__ == "__main__":
    main()
