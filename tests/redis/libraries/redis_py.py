"""redis-py: see run.py for what each program does."""
import os
import sys
import threading
import time
from typing import Any

import redis
from redis.backoff import ConstantBackoff
from redis.cluster import ClusterNode, RedisCluster
from redis.retry import Retry

PORTS = [int(p) for p in os.environ["PORTS"].split(",")]
back = threading.Event()


def connect() -> Any:
    if os.environ["MODE"] == "cluster":
        return RedisCluster(startup_nodes=[ClusterNode("127.0.0.1", p) for p in PORTS], decode_responses=True)
    if os.environ["MODE"] == "sentinel":
        return redis.Sentinel([("127.0.0.1", p) for p in PORTS]).master_for("mymaster", decode_responses=True)
    return redis.Redis(port=PORTS[0], decode_responses=True, retry=Retry(ConstantBackoff(0.05), 3),
                       retry_on_error=[redis.ConnectionError])


def hear(client: Any, listener: Any, text: str) -> None:
    """Listening goes on by itself when its connection is back."""
    end = time.monotonic() + 120
    while time.monotonic() < end:
        try:
            client.publish("news", text)
            message = listener.get_message(ignore_subscribe_messages=True, timeout=0.05)
        except redis.RedisError:
            time.sleep(0.05)
            continue
        if message and message["data"] == text:
            return
    sys.exit(f"no message {text}")


def main() -> None:
    client = connect()
    with client.pipeline(transaction=False) as sets:
        for i in range(100):
            sets.set(f"{{p}}{i}", i)
        assert all(sets.execute())
    if os.environ["MODE"] != "cluster":  # this version has none for clusters
        with client.pipeline(transaction=True) as sums:
            assert sums.incrby("{t}a", 2).incrby("{t}a", 3).get("{t}a").execute()[2] == "5"
    listener = client.pubsub()
    listener.subscribe("news")
    hear(client, listener, "before")
    print("ready", flush=True)
    threading.Thread(target=lambda: (sys.stdin.readline(), back.set()), daemon=True).start()
    done = failed = 0
    left = 20
    while left:
        try:
            client.incr("counter")
            done += 1
            left -= back.is_set()
        except (redis.RedisError, OSError):
            failed += 1
        time.sleep(0.005)
    hear(client, listener, "after")
    print("ok", done, failed, flush=True)


main()
