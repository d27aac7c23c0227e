"""Publish and subscribe through all nodes, with redis-py and with raw connections."""
from lib.redis_client import redis_client
from lib.report import WATCHDOG, expect, wait_until
from lib.resp import Client


class Listener:
    """A raw connection that only listens."""

    def __init__(self, address, *words):
        self.client = Client(*address)
        self.client.send(*words)
        for _ in words[1:]:
            self.client.receive()

    def take(self, count):
        return [self.client.receive() for _ in range(count)]

    def close(self):
        self.client.close()


def through_every_node(addresses):
    """A message at any node reaches every node, in its publisher's order, and is counted."""
    listeners = [Listener(a, "SUBSCRIBE", "news") for a in addresses]
    patterns = [Listener(a, "PSUBSCRIBE", "new*", "x*") for a in addresses]
    publishers = [Client(*a) for a in addresses]
    for number, p in enumerate(publishers):
        for i in range(200):
            p.send("PUBLISH", "news", f"{number} {i}")
    for p in publishers:
        got = [p.receive() for _ in range(200)]
        expect(got == [2 * len(addresses)] * 200, f"counted {sorted(set(got))}")
    for listener in listeners + patterns:
        texts = [m[-1].decode().split() for m in listener.take(200 * len(addresses))]
        for number in range(len(addresses)):
            order = [int(i) for who, i in texts if int(who) == number]
            expect(order == list(range(200)), f"publisher {number}: {order[:20]}")
    expect(publishers[0].call("PUBSUB", "NUMSUB", "news", "old") == [b"news", len(addresses), b"old", 0], "NUMSUB")
    expect(publishers[0].call("PUBSUB", "NUMPAT") == 2, "NUMPAT")
    expect(publishers[0].call("PUBSUB", "CHANNELS") == [b"news"], "CHANNELS")
    for each in listeners + patterns + publishers:
        each.close()


def what_was_written_before(addresses):
    """Who gets a message finds what its publisher wrote before it, also in a pipeline or a transaction."""
    writer, reader = Client(*addresses[0]), Client(*addresses[-1])
    listener = Listener(addresses[-1], "SUBSCRIBE", "written")
    for i in range(200):
        if i % 2:
            writer.send("SET", "w", i)
            writer.send("PUBLISH", "written", i)
            replies = 2
        else:
            for words in (("MULTI",), ("PUBLISH", "written", i), ("SET", "w", i), ("EXEC",)):
                writer.send(*words)
            replies = 4
        expect(listener.take(1)[0][2] == b"%d" % i, "the message")
        got = int(reader.call("GET", "w"))
        expect(got == i, f"the message says {i}, and the key still {got}")
        for _ in range(replies):
            writer.receive()
    for each in (writer, reader, listener):
        each.close()


def redis_py(addresses):
    """Its PubSub object: handlers, patterns, and coming back after its connection was cut."""
    import redis  # pylint: disable=import-outside-toplevel
    r = redis_client(*addresses[0], decode_responses=True)
    other = redis_client(*addresses[-1], decode_responses=True)
    seen = []
    p = other.pubsub(ignore_subscribe_messages=True)
    p.subscribe(jobs=lambda m: seen.append(m["data"]))
    p.psubscribe("job.*")

    def next_message():
        return wait_until(lambda: p.get_message(timeout=0.1), "a message", every=0)

    for cut in (False, True):
        if cut:
            r.publish("job.cut", "before")
            next_message()
            mine = [c["id"] for c in other.client_list() if int(c["psub"])]
            other.client_kill_filter(_id=mine[0])
            try:
                p.get_message(timeout=WATCHDOG)
            except redis.ConnectionError:
                p.connection.connect()  # it subscribes again by itself
        seen.clear()
        wait_until(lambda: r.publish("jobs", "1") == 1, "a subscriber")
        wait_until(lambda: r.publish("job.a", "2") == 1, "a subscriber of the pattern")
        message = next_message()
        expect(message and message["channel"] == "job.a" and message["pattern"] == "job.*", f"{message}")
        expect(set(seen) == {"1"}, f"handler saw {seen}")
    p.unsubscribe()
    p.punsubscribe()
    wait_until(lambda: r.publish("jobs", "3") == 0, "nobody listens")
    for each in (p, r, other):
        each.close()


def many(address, others, subscribers=2000, channels=1000):
    """Many listen to one channel, and to many: bounded, and all are reached."""
    publisher = Client(*others)
    all_of_one = [Listener(address, "SUBSCRIBE", "one") for _ in range(subscribers)]
    of_many = Listener(address, "SUBSCRIBE", *[f"many:{i}" for i in range(channels)])
    expect(publisher.call("PUBLISH", "one", "x" * 100) == subscribers, "all are counted")
    for listener in all_of_one:
        expect(listener.take(1)[0][2] == b"x" * 100, "all get it")
    for i in range(channels):
        publisher.send("PUBLISH", f"many:{i}", i)
    for i in range(channels):
        expect(publisher.receive() == 1, f"channel {i} has its subscriber")
    expect([int(m[2]) for m in of_many.take(channels)] == list(range(channels)), "in order")
    for each in all_of_one + [of_many, publisher]:
        each.close()
