"""redis-py's Lock and registered scripts, unmodified, through every node."""
import random
import threading

from redis.exceptions import LockError, LockNotOwnedError, NoScriptError, ResponseError

from lib.redis_client import redis_client
from lib.report import WATCHDOG, expect, wait_until

ADD_UP = "local sum = 0 for i, k in ipairs(KEYS) do sum = sum + redis.call('incrby', k, ARGV[i]) end return sum"


def refused(call, *errors):
    try:
        call()
    except errors as e:
        return str(e)
    expect(False, f"{errors} was to come")
    return ""


def connect(address, db):
    return redis_client(*address, db=db, decode_responses=True)


def locks(addresses, db=0):
    """Taken on one node, kept from others, extended, given back; an old owner cannot give back a new one's."""
    clients = [connect(a, db) for a in addresses]
    name = f"lock:{random.randrange(1 << 40)}"
    for i, first in enumerate(clients):
        other = clients[(i + 1) % len(clients)]
        mine = first.lock(name, timeout=3000)
        expect(mine.acquire(blocking=False), "the lock is free")
        theirs = other.lock(name, timeout=3000)
        expect(not theirs.acquire(blocking=False), "the lock is taken")
        refused(theirs.release, LockError)
        expect(mine.extend(2000), "it is extended")
        expect(other.pttl(name) > 4_000_000, "by its owner")
        expect(mine.reacquire(), "its time begins again")
        expect(2_500_000 < other.pttl(name) <= 3_000_000, "by its owner, again")
        first.set(name, "somebody else's")
        refused(mine.release, LockNotOwnedError)
        first.delete(name)
        with other.lock(name, timeout=3000):
            expect(first.exists(name) == 1, "the lock is held")
        expect(first.exists(name) == 0, "the lock is given back")


def registered(addresses, db=0):
    clients = [connect(a, db) for a in addresses]
    tag = f"{{s{random.randrange(1 << 40)}}}"
    add = clients[0].register_script(ADD_UP)
    total = 0
    for client in clients:
        client.script_flush()
        refused(lambda c=client: c.evalsha(add.sha, 0), NoScriptError)
        total += 5
        expect(add(keys=[tag + "a", tag + "b"], args=[2, 3], client=client) == total, "a script adds up")
        expect(client.script_exists(add.sha) == [True], "it is there now")
        with client.pipeline() as pipe:
            add(keys=[tag + "a"], args=[0], client=pipe)
            pipe.get(tag + "b")
            expect(pipe.execute() == [total // 5 * 2, str(total // 5 * 3)], "also in MULTI")
    failed = refused(lambda: clients[0].eval("redis.call('set', KEYS[1], 'x') error('stop')", 1, tag + "c"), ResponseError)
    expect("stop" in failed and clients[1].get(tag + "c") == "x", "what a script wrote before its error stays")


def endless(addresses):
    """SCRIPT KILL at any node ends it, and nothing of it stays, though it has written."""
    clients = [connect(a, 0) for a in addresses]
    tag = f"{{e{random.randrange(1 << 40)}}}"
    clients[0].set(tag + "c", "x")
    answers = []
    text = "redis.call('set', KEYS[1], 'y') while true do end"
    thread = threading.Thread(
        target=lambda: answers.append(refused(lambda: clients[0].eval(text, 1, tag + "c"), ResponseError)))
    thread.start()
    wait_until(lambda: clients[1].function_stats()[1], "the script runs")
    clients[2].script_kill()
    thread.join(WATCHDOG)
    expect("killed" in answers[0] and clients[1].get(tag + "c") == "x", "nothing stays of one that does not end")
