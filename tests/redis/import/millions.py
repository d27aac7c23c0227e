#!/usr/bin/env python3
"""Millions of keys of all types move from a redis-server while programs write to it, and are the same at the switch.

    millions.py [KEYS]        1,000,000 without it; 10,000,000 takes some 6 GB of memory and 20 GB of disk
"""
import sys
import time

from sources import Redis, Writer, expect, run_import, start_quorate, wait_until
from lib.report import run

FILL = """
math.randomseed(ARGV[1])
for i = ARGV[1], ARGV[2] do
    local k, kind, t = 'k' .. i, i % 8, {}
    for j = 1, math.random(1, 12) do t[#t + 1] = math.random(1, 1000000) .. '-' .. j end
    if kind == 0 then redis.call('SET', k, table.concat(t))
    elseif kind == 1 then redis.call('SET', k, i, 'PX', math.random(600000, 90000000))
    elseif kind == 2 then for j, x in ipairs(t) do redis.call('HSET', k, 'field' .. j, x) end
    elseif kind == 3 then redis.call('RPUSH', k, unpack(t))
    elseif kind == 4 then redis.call('SADD', k, unpack(t))
    elseif kind == 5 then for j, x in ipairs(t) do redis.call('ZADD', k, math.random(), x) end
    elseif kind == 6 then for j, x in ipairs(t) do redis.call('XADD', k, j .. '-1', 'a', x) end
    else redis.call('PFADD', k, unpack(t)) end
end
return 1"""


def move(suite, keys):
    with Redis(f"{suite.dir}/source") as source, start_quorate(f"{suite.dir}/to") as cluster, source.client(600) as c:
        for at in range(0, keys, 20000):
            c.must("EVAL", FILL, 0, at, min(at + 20000, keys) - 1)
        suite.say(f"{c.must('DBSIZE')} keys are there")
        words = [f"redis://127.0.0.1:{source.port}", "--to", f"127.0.0.1:{cluster.node(1).redis_port}"]
        begun = time.monotonic()
        with Writer(source.port, keys) as writer:
            wait_until(lambda: writer.count > 100, "writes go on")
            code, out, complaint = run_import(*words, "--switch", "--pause", 86400, watchdog=36000)
        suite.say(f"switched after {time.monotonic() - begun:.0f} s and {writer.count} writes: {out.strip()}")
        expect(code == 0, f"{code} {complaint[-2000:]}")
        code, out, complaint = run_import(*words, "--verify", watchdog=36000)  # the source still waits
        suite.say(out.strip())
        expect(code == 0, f"{code} {complaint[-2000:]}")


def body(suite):
    keys = int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000
    with suite.case(f"{keys} keys of all types are the same at the switch, under writes"):
        move(suite, keys)


if __name__ == "__main__":
    run("millions", body, watchdog=36000)
