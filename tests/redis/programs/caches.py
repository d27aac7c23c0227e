"""What Python programs do with Redis as a cache and a lock: redis-py's locks and django-redis. Argument: the port of a node."""
import sys
import threading
import time

import django
import redis
from django.conf import settings
from django.core.cache import cache

PORT = int(sys.argv[1])


def locks() -> None:
    client = redis.Redis(port=PORT)
    lock = client.lock("lock", timeout=600, blocking_timeout=120)
    assert lock.acquire() and lock.owned() and lock.extend(3) and lock.reacquire()
    assert not client.lock("lock", timeout=600, blocking=False).acquire()
    lock.release()
    stolen = client.lock("lock", timeout=0.05)
    assert stolen.acquire()
    while client.exists("lock"):
        time.sleep(0.01)
    try:
        stolen.release()
        raise AssertionError("a lock that was over was given back")
    except redis.exceptions.LockNotOwnedError:
        pass


def counters_under_a_lock() -> None:
    """Read, add one, write: right only while nobody else is inside."""
    def work() -> None:
        client = redis.Redis(port=PORT)
        for _ in range(25):
            with client.lock("guard", timeout=600, sleep=0.001):
                client.set("sum", int(client.get("sum") or 0) + 1)

    threads = [threading.Thread(target=work) for _ in range(4)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    assert redis.Redis(port=PORT).get("sum") == b"100"


def django_cache() -> None:
    backend = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://127.0.0.1:{PORT}/1"}
    settings.configure(CACHES={"default": backend}, SECRET_KEY="test")
    django.setup()
    cache.set("a", {"x": [1, None]}, 600)
    assert cache.get("a") == {"x": [1, None]} and 0 < cache.ttl("a") <= 600
    cache.set_many({"b": 1, "c": 2})
    assert cache.get_many(["b", "c", "none"]) == {"b": 1, "c": 2}
    assert cache.incr("b", 4) == 5 and cache.add("b", 1) is False and cache.get_or_set("d", 7) == 7
    assert sorted(cache.keys("*")) == ["a", "b", "c", "d"] == sorted(cache.iter_keys("*"))
    assert cache.persist("a") and cache.ttl("a") is None and cache.expire("a", timeout=500) and cache.touch("a", 900)
    assert cache.delete_pattern("[ab]") == 2
    with cache.lock("guard", timeout=600):
        pass
    cache.sadd("set", 1, 2)
    assert cache.smembers("set") == {1, 2}
    cache.clear()
    assert cache.keys("*") == []


locks()
counters_under_a_lock()
django_cache()
print("ok")
