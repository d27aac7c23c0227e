"""What the golden transcripts ask Redis 8.8 about the stream commands that came after Redis 7.0."""

import random

# Replaces the numbers that depend on the clock: times, and the idle times of a pending entry.
HIDE_TIMES = (
    "local function f(t) if type(t) ~= 'table' then return t end "
    "if #t == 4 and type(t[3]) == 'number' and t[3] > 0 then t[3] = 0 end "
    "for _, v in ipairs(t) do f(v) end return t end return f(redis.call(unpack(ARGV)))"
)
# XINFO STREAM from `last-generated-id` on: the radix tree depends on what was removed when.
WITHOUT_NODES = "return {unpack(redis.call(unpack(ARGV)), 7)}"
# Only entries that were released, or claimed with TIME, are idle for so long.
AGES = 10**12
# Ids that `*` continues, whatever the clock says. Their records do not expire.
FUTURE = 4102444800000


def timeless(command):
    return f'EVAL "{HIDE_TIMES}" 1 s {command}'


PENDING = timeless("XPENDING s g - + 100")
PENDING_H = timeless("XPENDING s h - + 100")
CLAIM = timeless(f"XREADGROUP GROUP g d CLAIM {AGES} STREAMS s >")
INFO = f'EVAL "{WITHOUT_NODES}" 1 s XINFO STREAM s'
ENTRIES = "XRANGE s - +"


def fill(count):
    return "\n".join(["DEL s", *(f"XADD s {i}-1 f v{i}" for i in range(1, count + 1))])


TWO_GROUPS = f"""{fill(8)}
XGROUP CREATE s g 0
XGROUP CREATE s h 0
XREADGROUP GROUP g c COUNT 7 STREAMS s >
XREADGROUP GROUP h c COUNT 6 STREAMS s >
XACK s g 1-1 3-1 4-1 6-1
XACK s h 1-1 2-1 3-1 4-1 6-1"""
STATE = f"{ENTRIES}\n{PENDING}\n{PENDING_H}"

deletions = f"""
SET string v
XDELEX string IDS 0 1-1
XACKDEL string g IDS 0 1-1
XDELEX none IDS 2 1-1 x
XACKDEL none g IDS 1 1-1
XACKDEL none g IDS 0 1-1
XDELEX s IDS 1
XACKDEL s g IDS 1
{fill(3)}
XDELEX s IDS 2 1-1 x
XDELEX s IDS 0 1-1
XDELEX s IDS -1 1-1
XDELEX s IDS x 1-1
XDELEX s IDS 2 1-1
XDELEX s IDS 1 1-1 2-1
XDELEX s ACKED DELREF IDS 1 1-1
XDELEX s ACKED x IDS
XDELEX s x IDS 1 1-1
XDELEX s IDS 1 +
XACKDEL s none IDS 2 1-1 x
XDELEX s ids 3 1-1 9-1 1-1 acked
XDELEX s IDS 1 2-1 IDS 1 3-1
{ENTRIES}
""" + "".join(
    f"""{TWO_GROUPS}
{command} {mode} IDS 6 1-1 2-1 5-1 8-1 9-1 2-1
{STATE}
XDEL s 7-1
{command} {mode} IDS 1 7-1
{STATE}
XSETID s 9-9 MAXDELETEDID 9-0
"""
    for command in ("XDELEX s", "XACKDEL s g")
    for mode in ("", "KEEPREF", "DELREF", "ACKED")
)

trims = """
XADD s ACKED DELREF 1-1 f v
XADD s ACKED 1-1 acked delref
XTRIM s ACKED DELREF MAXLEN 0
XTRIM s ACKED ACKED
XTRIM s acked MAXLEN 0
XTRIM none DELREF MAXLEN 0
""" + "".join(
    f"{TWO_GROUPS}\n{command.format(mode)}\n{STATE}\n"
    for mode in ("KEEPREF", "DELREF", "ACKED")
    for command in (
        "XTRIM s MAXLEN 5 {}",
        "XTRIM s {} MAXLEN = 0",
        "XTRIM s MINID 6 {}",
        "XTRIM s MAXLEN ~ 5 {}",
        "XTRIM s MINID ~ 5 {}",
        "XTRIM s MAXLEN ~ 0 LIMIT 3 {}",
        "XADD s {} MAXLEN 4 9-1 f v",
    )
)

last_entry = f"""
XREAD STREAMS s +
{fill(3)}
XREAD STREAMS s +
XREAD COUNT 2 STREAMS none s s + + 1-1
XDEL s 3-1
XREAD STREAMS s +
XTRIM s MAXLEN 0
XREAD STREAMS s +
"""

releases = f"""
SET string v
XNACK string g x IDS 0 1-1
XNACK none g FAIL IDS 1 1-1
{fill(7)}
XNACK s g x IDS 1 x
XGROUP CREATE s g 0
XNACK s g FAIL IDS 1
XNACK s g x IDS 1 3-1
XNACK s g FAIL IDS 0 3-1
XNACK s g FAIL IDS x 3-1
XNACK s g FAIL IDS 2 3-1
XNACK s g FAIL IDS 1 3-1 4-1
XNACK s g FAIL IDS 1 x
XNACK s g FAIL FORCE FORCE FORCE
XNACK s g FAIL IDS 1 3-1 RETRYCOUNT -1
XNACK s g FAIL IDS 1 3-1 RETRYCOUNT x
XNACK s g FAIL IDS 1 3-1 RETRYCOUNT
XNACK s g FAIL IDS 1 3-1
XREADGROUP GROUP g c COUNT 5 STREAMS s >
XNACK s g FAIL IDS 2 4-1 2-1
XNACK s g silent IDS 3 3-1 3-1 9-1
XNACK s g FATAL IDS 1 4-1
XPENDING s g
XPENDING s g IDLE {AGES} - + 10
XPENDING s g - + 10 ""
XREADGROUP GROUP g c STREAMS s 0
{CLAIM}
{PENDING}
XNACK s g FAIL IDS 5 1-1 2-1 3-1 4-1 5-1
XNACK s g FAIL IDS 2 6-1 7-1 RETRYCOUNT 9
XPENDING s g
XCLAIM s g e {AGES}000 4-1
XAUTOCLAIM s g e {AGES}000 0 COUNT 1
XACK s g 2-1
XDEL s 3-1
XGROUP DELCONSUMER s g c
{CLAIM}
{PENDING}
XACK s g 1-1 3-1 4-1 5-1
XNACK s g FAIL IDS 3 3-1 4-1 9-1 FORCE
XNACK s g FATAL FORCE IDS 1 1-1
XNACK s g FATAL FORCE RETRYCOUNT 7 IDS 1 5-1
{PENDING}
XGROUP SETID s g 0
XREADGROUP GROUP g f COUNT 1 STREAMS s >
{PENDING}
XGROUP DESTROY s g
XGROUP CREATE s g $
{CLAIM}
XCFGSET s IDMP-MAXSIZE 5
XNACK s g FAIL IDS 1 4-1 FORCE
EVAL "return redis.call('XINFO', 'STREAM', 's', 'FULL')[30][1][12]" 1 s
"""

claims = f"""
{fill(6)}
XGROUP CREATE s g 0
XREADGROUP GROUP g c CLAIM -1 STREAMS s >
XREADGROUP GROUP g c CLAIM x STREAMS s >
XREAD CLAIM 1 STREAMS s 0
XREADGROUP GROUP g c CLAIM 100000 COUNT 4 STREAMS s >
XREADGROUP GROUP g c CLAIM 0 COUNT 1 STREAMS s 0
XCLAIM s g c 0 3-1 TIME 1000 JUSTID
XCLAIM s g c 0 1-1 TIME 3000 JUSTID
XCLAIM s g c 0 2-1 TIME 2000 JUSTID
XNACK s g FAIL IDS 1 4-1
XDEL s 2-1
{timeless(f"XREADGROUP GROUP g d CLAIM {AGES} COUNT 2 NOACK STREAMS s >")}
{timeless(f"XREADGROUP GROUP g e CLAIM {AGES} COUNT 2 STREAMS s >")}
{PENDING}
XREADGROUP GROUP g e CLAIM {AGES} NOACK STREAMS s >
XREADGROUP GROUP g e CLAIM {AGES} STREAMS s >
XNACK s g FAIL IDS 1 4-1
XREADGROUP GROUP g e CLAIM {AGES}000 STREAMS s >
XGROUP DELCONSUMER s g e
XACK s g 4-1
!wait 30
{timeless("XREADGROUP GROUP g f CLAIM 20 STREAMS s >")}
{PENDING}
"""

idempotency = f"""
SET string v
XCFGSET string x
XIDMPRECORD string p i 1-1
XCFGSET s
XIDMPRECORD s p i 1-1
XIDMPRECORD s "" "" x
XADD s IDMP p i 1-1 f v
XADD s IDMP p i 1-* f v
XADD s IDMP "" i * f v
XADD s IDMP p "" * f v
XADD s IDMPAUTO "" * f v
XADD s IDMPAUTO p IDMP p i * f v
XADD s MAXLEN 1 IDMP p
XADD s NOMKSTREAM IDMP p i * f v
XADD s {FUTURE}-0 f v
XCFGSET s
XCFGSET s IDMP-DURATION
XCFGSET s IDMP-DURATION 0
XCFGSET s IDMP-DURATION 86401
XCFGSET s IDMP-DURATION x
XCFGSET s IDMP-MAXSIZE 10001
XCFGSET s IDMP-MAXSIZE 1 IDMP-MAXSIZE 1
XCFGSET s IDMP-DURATION 1 IDMP-DURATION 1
XCFGSET s x 1
XADD s IDMP p i * f v
XADD s idmp p i * other fields
XADD s IDMP q i * f v
XADD s IDMP p j * f v
XADD s MAXLEN 0 IDMP p i * f v
XINFO STREAM s
XINFO STREAM s FULL
XTRIM s MAXLEN 1
XADD s IDMP p i * f v
XADD s IDMPAUTO p * f v g w
XADD s IDMPAUTO p * g w f v
XADD s IDMPAUTO p * f w g v
XADD s IDMPAUTO p * f v f v
XADD s IDMPAUTO p * g w g w
XADD s IDMPAUTO p * fv "" g w
XCFGSET s IDMP-MAXSIZE 100
COPY s copy
XADD copy IDMP p i * f v
RENAME copy renamed
XADD renamed IDMP q i * f v
{INFO}
XCFGSET s IDMP-MAXSIZE 2 IDMP-DURATION 500
{INFO}
XADD s IDMP p a * f v
XADD s IDMP p b * f v
XADD s IDMP p a * f v
XADD s IDMP p c * f v
XADD s IDMP p b * f v
XADD s IDMP p a * f v
XIDMPRECORD s r i {FUTURE}-9
XIDMPRECORD s r i {FUTURE}-9
XIDMPRECORD s r i {FUTURE}-10
XIDMPRECORD s r j {FUTURE}-99
XIDMPRECORD s "" j {FUTURE}-9
XIDMPRECORD s r "" {FUTURE}-9
XIDMPRECORD s r j {FUTURE}-9 x
XADD s IDMP r i * f v
{INFO}
"""

# What only a whole server does.
blocking = f"""
XREAD BLOCK 10 STREAMS s +
{fill(2)}
XREAD BLOCK 0 STREAMS none s + +
XGROUP CREATE s g 0
XREADGROUP GROUP g c BLOCK 0 CLAIM 100000 STREAMS s >
XREADGROUP GROUP g d BLOCK 10 CLAIM 100000 STREAMS s >
XREADGROUP GROUP g d BLOCK 10 CLAIM x STREAMS s >
?any XREADGROUP GROUP g d BLOCK 0 CLAIM 200 STREAMS s >
XPENDING s g
"""


def walk(seed, length):
    r = random.Random(seed)
    added = 0

    def add():
        nonlocal added
        added += 1
        trim = r.choice(["", "", "", f"{mode()} MAXLEN {r.randrange(5, 30)}"])
        return f"XADD s {trim} {added}-1 f v"

    def ids():
        chosen = [f"{max(1, added - r.randrange(25))}-1" for _ in range(r.randrange(1, 5))]
        return f"IDS {len(chosen)} {' '.join(chosen)}"

    def mode():
        return r.choice(["KEEPREF", "DELREF", "ACKED", "ACKED"])

    def group():
        return r.choice("gh")

    def read(option):
        count = r.randrange(1, 5)
        return f"XREADGROUP GROUP {group()} {r.choice('cd')} COUNT {count} {option} STREAMS s >"

    def release():
        how = r.choice(["SILENT", "FAIL", "FAIL"])
        return f"XNACK s {group()} {how} {ids()} {r.choice(['', '', 'RETRYCOUNT 3'])}"

    requests = [
        (10, add),
        (4, lambda: read("")),
        (5, lambda: timeless(read(f"CLAIM {AGES}"))),
        (5, release),
        (5, lambda: f"XACKDEL s {group()} {mode()} {ids()}"),
        (1, lambda: f"XDELEX s {mode()} {ids()}"),
        (1, lambda: f"XTRIM s MINID {max(0, added - r.randrange(30))} {mode()}"),
        (1, lambda: f"XPENDING s {group()}"),
    ]
    weighted = [make for weight, make in requests for _ in range(weight)]
    script = ["XGROUP CREATE s g 0 MKSTREAM", "XGROUP CREATE s h 0"]
    for i in range(length):
        script.append(r.choice(weighted)())
        if i % 100 == 99:
            script += [*STATE.split("\n"), f"XGROUP DELCONSUMER s {group()} c"]
    return script


lag_after_a_trim = "\n".join([
    "XGROUP CREATE t g 0 MKSTREAM", "XGROUP CREATE t idle 0",
    *(f"XADD t {i} f v" for i in range(1, 11)),
    *(f"{command}\nXINFO GROUPS t" for command in (
        "XREADGROUP GROUP g c COUNT 2 NOACK STREAMS t >", "XTRIM t MAXLEN 8", "XTRIM t MAXLEN 3",
        "XREADGROUP GROUP g c COUNT 1 NOACK STREAMS t >", "XTRIM t MAXLEN 0", "XADD t 11 f v",
        "XREADGROUP GROUP g c NOACK STREAMS t >"))])

FAMILIES = {
    "streams_8": (deletions, trims, last_entry, releases, claims, idempotency,
                  lag_after_a_trim),
    "streams_8_walk": (walk(20261228, 600),),
}
DOOR = {"streams_8_blocking": (blocking,)}
