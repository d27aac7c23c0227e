"""What the golden transcripts ask about DUMP and RESTORE: the forms that Redis 7.0 writes, and those it
still reads, put together here."""
import struct

import transcript

VERSION = 10


def crc64(data):
    crc = 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95ac9329ac4bc9b5 if crc & 1 else 0)
    return crc


def payload(kind, value, version=VERSION):
    body = bytes([kind]) + value + struct.pack("<H", version)
    return transcript.quote(body + struct.pack("<Q", crc64(body)))


def length(n):
    return bytes([n]) if n < 64 else struct.pack(">H", n | 0x4000) if n < 16384 else b"\x80" + struct.pack(">I", n)


def text(data):
    return length(len(data)) + data


def texts(*all_texts, each=1):
    return length(len(all_texts) // each) + b"".join(text(t) for t in all_texts)


def compressed(unit, times):
    """LZF: the unit, then the same bytes again and again."""
    whole = unit * times
    out, left = bytes([len(unit) - 1]) + unit, len(whole) - len(unit)
    while left:
        part = min(left, 264) if left not in (265, 266) else 100
        back = len(unit) - 1
        out += bytes([part - 2 << 5 | back >> 8, back & 255] if part < 9 else [7 << 5 | back >> 8, part - 9, back & 255])
        left -= part
    return b"\xc3" + length(len(out)) + length(len(whole)) + out


def ziplist(*entries):
    """Texts as bytes, numbers as the bytes that say so."""
    body, before = b"", 0
    for e in entries:
        if isinstance(e, bytes):
            e = (bytes([len(e)]) if len(e) < 64 else struct.pack(">H", len(e) | 0x4000) if len(e) < 16384
                 else b"\x80" + struct.pack(">I", len(e))) + e
        else:
            e = bytes(e)
        last = len(body)
        body += (bytes([before]) if before < 254 else b"\xfe" + struct.pack("<I", before)) + e
        before = len(body) - last
    tail = 10 + (last if entries else 0)
    return struct.pack("<IIH", len(body) + 11, tail, len(entries)) + body + b"\xff"


def listpack(*entries, count=None):
    body = b"".join(bytes([0x80 | len(e)]) + e + bytes([len(e) + 1]) for e in entries)
    return struct.pack("<IH", len(body) + 7, len(entries) if count is None else count) + body + b"\xff"


def intset(width, *numbers):
    return struct.pack("<II", width, len(numbers)) + b"".join(n.to_bytes(width, "little", signed=True) for n in numbers)


def zipmap(*entries):
    body = b""
    for i, e in enumerate(entries):
        body += bytes([len(e)]) + (b"\x02" if i % 2 else b"") + e + (b"xx" if i % 2 else b"")
    return bytes([len(entries) // 2]) + body + b"\xff"


def old_stream(entries, last, groups):
    """As Redis 5 and 6 write it: entries 1-0, 2-0 and so on; groups that were given all up to an id."""
    pack = [b"%d" % entries, b"0", b"1", b"f", b"0"]
    for i in range(entries):
        pack += [b"2", b"%d" % i, b"0", b"v", b"4"]
    nodes = length(1) + text(struct.pack(">QQ", 1, 0)) + text(listpack(*pack)) if entries else length(0)
    return (nodes + length(entries) + length(last) + length(0) + length(len(groups))
            + b"".join(text(b"g%d" % at) + length(at) + length(0) * 3 for at in groups))


NUMBERS = [(0xf1,), (0xfd,), (0xfe, 0x80), (0xc0, 0x39, 0x30), (0xf0, 0, 0, 0x80), (0xd0, 0, 0, 0, 0x80),
           (0xe0, 1, 0, 0, 0, 0, 0, 0, 0x80)]

# Each with a command that shows what came of it.
READ = [
    ("GET k", 0, text(b"hello")),
    ("GET k", 0, text(b"x" * 100)),
    ("GET k", 0, b"\x80" + struct.pack(">I", 5) + b"hello"),
    ("GET k", 0, b"\x81" + struct.pack(">Q", 5) + b"hello"),
    ("GET k", 0, b"\xc0\x85"),
    ("GET k", 0, b"\xc1\x39\x30"),
    ("GET k", 0, b"\xc2\x15\xcd\x5b\x87"),
    ("GET k", 0, compressed(b"abc", 100)),
    ("GET k", 0, compressed(b"0123456789", 2)),
    ("GET k", 0, text(b"")),
    ("LRANGE k 0 -1", 1, texts(b"b", b"a", b"b")),
    ("SMEMBERS k", 2, texts(b"a")),
    ("SMEMBERS k", 2, texts(b"3", b"1", b"2")),
    ("ZRANGE k 0 -1 WITHSCORES", 3, length(4) + b"\x01a\x031.5\x01b\xfe\x01c\xff\x01d\x02-3"),
    ("HGETALL k", 4, texts(b"f", b"v", b"g", b"12", each=2)),
    ("ZRANGE k 0 -1 WITHSCORES", 5, length(2) + b"\x01a" + struct.pack("<d", 0.1) + b"\x01b" + struct.pack("<d", -7)),
    ("HGETALL k", 9, text(zipmap(b"f", b"v", b"g", b"w"))),
    ("LRANGE k 0 -1", 10, text(ziplist(b"a", b"b" * 70, b"c" * 300, b"d", *NUMBERS))),
    ("SMEMBERS k", 11, text(intset(2, -5, 3, 700))),
    ("SMEMBERS k", 11, text(intset(4, -70000, 3, 700))),
    ("SMEMBERS k", 11, text(intset(8, -2**63, 3, 2**63 - 1))),
    ("ZRANGE k 0 -1 WITHSCORES", 12, text(ziplist(b"a", b"1.5", b"b", (0xf4,)))),
    ("HGETALL k", 13, text(ziplist(b"f", b"v", b"g", (0xf4,)))),
    ("LRANGE k 0 -1", 14, length(2) + text(ziplist(b"a", b"b")) + text(ziplist(b"c"))),
    ("XINFO GROUPS k", 15, old_stream(3, 5, [0, 1, 2, 3, 5])),
    ("XINFO GROUPS k", 15, old_stream(3, 3, [3])),
    ("XINFO GROUPS k", 15, old_stream(0, 5, [0, 4, 5])),
    ("HGETALL k", 16, text(listpack(b"f", b"v"))),
    ("HGETALL k", 16, compressed(listpack(b"f" * 40, b"v" * 40), 1)),
    ("HGETALL k", 16, text(listpack(b"f", b"v", count=65535))),
    ("ZRANGE k 0 -1 WITHSCORES", 17, text(listpack(b"a", b"1.5", b"b", b"inf"))),
    ("LRANGE k 0 -1", 18, length(2) + b"\x02" + text(listpack(b"a", b"b")) + b"\x01" + text(b"c")),
]

BAD = [
    (0, b""), (0, length(20) + b"abc"), (0, b"\xc4"), (0, b"\xc3\x02\x0a\x00a"), (0, b"\xc3\x03\x0a\x00a\x20\x05"),
    (1, length(0)), (1, length(2) + text(b"a")), (2, length(0)), (2, texts(b"a", b"a")), (3, length(0)),
    (3, length(1) + b"\x01a\xfd"), (4, length(0)), (5, length(0)),
    (5, length(1) + b"\x01a" + struct.pack("<d", float("nan"))), (6, text(b"a")), (8, text(b"a")),
    (10, text(ziplist())), (10, text(b"")), (11, text(b"")), (11, text(intset(2))), (11, text(intset(4, 1)[:-1])),
    (11, text(b"\x03" + intset(2, 1)[1:])), (13, text(ziplist(b"a"))), (14, length(0)), (14, length(1) + text(b"x")),
    (16, text(listpack())), (16, text(listpack(b"a"))), (16, text(listpack(b"f", b"v")[:-1])),
    (17, text(listpack(b"a"))), (18, length(0)), (18, length(1) + b"\x03" + text(listpack(b"a"))),
    (18, length(1) + b"\x02" + text(b"")), (200, text(b"a")), (255, b""),
]

restore = []
for show, kind, value in READ:
    restore += ["RESTORE k 0 %s REPLACE" % payload(kind, value), "TYPE k", "OBJECT ENCODING k", show]
for kind, value in BAD:
    restore += ["DEL k", "RESTORE k 0 %s" % payload(kind, value), "EXISTS k"]
restore += ["DEL k"]

GOOD = payload(0, text(b"v"))
restore += """
RESTORE k 0 {good}
RESTORE k 0 {good}
RESTORE k 0 {good} REPLACE
RESTORE k 0 {good} replace REPLACE
RESTORE k 0 bad
RESTORE new 0 bad
RESTORE new 0 ""
RESTORE new 0 {old}
GET new
RESTORE new 0 {newer} REPLACE
RESTORE new x {good} REPLACE
RESTORE new -1 {good} REPLACE
RESTORE new 1.5 {good} REPLACE
RESTORE k x bad
RESTORE new x bad REPLACE
RESTORE new 100000 {good} REPLACE
TTL new
RESTORE new 0 {good} REPLACE
TTL new
RESTORE new 33177117420000 {good} REPLACE ABSTTL
PEXPIRETIME new
RESTORE new 1000 {good} REPLACE ABSTTL
EXISTS new
RESTORE new 1000 {good} ABSTTL
EXISTS new
RESTORE new 0 {good} ABSTTL
TTL new
RESTORE new 0 {good} REPLACE IDLETIME 10
RESTORE new 0 {good} REPLACE IDLETIME -1
RESTORE new 0 {good} REPLACE IDLETIME x
RESTORE new 0 {good} REPLACE IDLETIME
RESTORE new 0 {good} REPLACE FREQ 255
RESTORE new 0 {good} REPLACE FREQ 256
RESTORE new 0 {good} REPLACE FREQ -1
RESTORE new 0 {good} REPLACE FREQ x
RESTORE new 0 {good} REPLACE FREQ
RESTORE new 0 {good} REPLACE FREQ 1 IDLETIME 1
RESTORE new 0 {good} REPLACE IDLETIME 1 FREQ 1
RESTORE new 0 {good} REPLACE IDLETIME 1 IDLETIME 2
RESTORE new 0 {good} BOGUS
RESTORE new 0 {good} BOGUS REPLACE
RESTORE new 0 {bad} REPLACE
GET new
SET gone x PXAT 1000
RESTORE gone 0 {good}
GET gone
RPUSH list a b
RESTORE list 0 {good} REPLACE
TYPE list
RESTORE
RESTORE k
RESTORE k 0
""".strip().format(good=GOOD, old=payload(0, text(b"old"), 1), newer=payload(0, text(b"v"), 15),
                   bad=payload(1, length(2) + text(b"a"))).split("\n")

WRITE = [
    ("k", ["SET k \"\""]), ("k", ["SET k hello"]), ("k", ["SET k " + "x" * 70]), ("k", ["SET k " + "x" * 700]),
    *(("k", ["SET k %s" % n]) for n in (0, -128, 127, 128, -32768, 32768, -2147483648, 2147483648, 2**63 - 1, "007", "-0")),
    ("k", ["HSET k f v g 12 h -3 i 200 j 5000 k -5000 l 70000 m 9000000 n 2147483648 o " + "y" * 64]),
    ("k", ["HSET k f " + "y" * 65]),
    ("k", ["RPUSH k a 1 b"]),
    ("k", ["SADD k 3 1 2"]), ("k", ["SADD k 70000 -1"]), ("k", ["SADD k 9223372036854775807"]), ("k", ["SADD k a"]),
    ("k", ["ZADD k 1 a 1.5 b -inf c inf d 1e20 e 1e17 f 4611686018427387904 g 0.1 h -0 i 3.0 j"]),
    ("k", ["ZADD k 1.5 " + "y" * 65]),
]
write = []
for key, commands in WRITE:
    write += ["DEL " + key, *commands, "OBJECT ENCODING " + key, "DUMP " + key]
# Nodes of lists end at 8 KiB.
write += ["DEL k", *["RPUSH k " + " ".join("%d%s" % (j, "e" * 600) for j in range(i, i + 5)) for i in range(0, 15, 5)], "DUMP k"]
for size in (63, 64, 4095, 4096, 8170, 16378):
    write += ["DEL k", "RPUSH k a %s b" % ("b" * size), "DUMP k"]
write += ["DUMP nothing", "SET gone x PXAT 1000", "DUMP gone", "DUMP", "DUMP a b"]
