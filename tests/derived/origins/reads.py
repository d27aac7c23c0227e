"""Read-through, invalidation, refresh-ahead and cache-aside."""
import json
import resource
from concurrent.futures import ThreadPoolExecutor

from common import Origin, Roaming, connect, equal, pairs, refused

from lib.patience import administer
from lib.report import expect, wait_until
from lib.resp import RespError

MISSES = 1000


def one_load(s):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    space = s.cache("stampede")
    s.origin.values["hot"] = b"value"
    clients = [s.cluster.nodes[i % 3].client() for i in range(MISSES)]
    for client in clients:
        client.send("AUTH", "admin", "password")
        client.send("SELECT", space.number)
    for client in clients:
        equal([client.receive(), client.receive()], ["OK", "OK"])
    before = s.total("origin_misses_total")
    with s.origin.held():
        for client in clients:
            client.send("GET", "hot")
        wait_until(lambda: s.total("origin_misses_total") - before >= MISSES, "all clients wait")
    equal({client.receive() for client in clients}, {b"value"})
    equal(dict(s.origin.requests), {("GET", "hot"): 1}, "the origin's requests")
    for client in clients:
        client.close()


def commands_load(s):
    space = s.cache("strings", "prefix=p:", "miss-ttl=1h", "ttl=1h")
    odd = "p:a/b c?#%\r\n\xff;"
    s.origin.values.update({"p:n": b"41", "p:empty": b"", "p:taken": b"x", "p:old": b"old",
                            odd: b"\x00\xff"})
    for node in s.cluster.nodes:
        equal(connect(space, node).call("GET", "p:none"), None)
    equal(s.origin.requests["GET", "p:none"], 1, "the loads of an absent key")
    client = connect(space)
    equal(client.pipeline([("INCR", "p:n"), ("GET", "p:empty"), ("SET", "p:taken", "y", "NX"),
                           ("GET", odd.encode("latin-1")), ("GET", "p:old"),
                           ("SET", "p:old", "new"), ("GET", "p:old"), ("SET", "p:blind", "1"),
                           ("GET", "other")]),
          [42, b"", None, b"\x00\xff", b"old", "OK", b"new", "OK", None])
    expect(0 < client.call("TTL", "p:blind") <= 3600, "a written key has the origin's ttl")
    equal({key for _, key in s.origin.requests}, {"p:none", *s.origin.values}, "the loaded keys")
    equal({method for method, _ in s.origin.requests}, {"GET"}, "the methods")
    equal(client.call("DBSIZE"), 6)
    equal(client.pipeline([("DEL", "p:n"), ("AT", "follower", "GET", "p:n")]), [1, b"41"])
    s.origin.values["p:none"] = b"now"
    equal(client.pipeline([("FLUSHALL",), ("GET", "p:none")]), ["OK", b"now"])
    refused(client.call("LPUSH", "p:list", "x"), "WRONGTYPE")
    refused(client.call("GET", "p:.."), "'..'")
    refused(client.call("Q.SESSION", "CALL", "0" * 32, 1, "INCR", "p:n"), "no Q.SESSION CALL")
    refused(client.call("Q.ORIGIN", "FILL", "p:n", "t", "FOUND", "x"), "only the nodes")
    refused(client.call("EVAL", "redis.call('SELECT', 13) return redis.call('GET', KEYS[1])", 1,
                        "p:n"), "reserves databases")


def types(s):
    s.origin.values.update(h=b'{"a": "x\\n", "n": 1, "z": null, "o": {"k": [1]}}', bad=b"[1]")
    client = connect(s.cache("hashes", "type=hash", configuration="single"))
    equal(client.call("HINCRBY", "h", "n", 1), 2)
    equal(pairs(client.call("HGETALL", "h")), {b"a": b"x\n", b"n": b"2", b"o": b'{"k":[1]}'})
    s.origin.values["exact"] = rb'{"a\"1": -19.90, "b":12345678901234567890123E+2,"c":[1.0, "\\"]}'
    equal(pairs(client.call("HGETALL", "exact")),
          {b'a"1': b"-19.90", b"b": b"12345678901234567890123E+2", b"c": rb'[1.0,"\\"]'})
    s.origin.values["packed"], s.origin.fields["packed"] = b"{}", {"Content-Encoding": "gzip"}
    refused(client.call("HGETALL", "packed"), "ORIGIN", "compressed")
    refused(client.call("HGETALL", "bad"), "ORIGIN", "not a JSON object")
    client = connect(s.cache("documents", "type=json", configuration="range"))
    equal(json.loads(client.call("JSON.GET", "h", "$.o.k")), [[1]])


def transactions(s):
    space = s.cache("transactions", "miss-ttl=1h")
    s.origin.values.update({f"{kind}{i}": b"%d" % i for kind in "mtsurqx" for i in range(20)})
    client = connect(space)
    equal(client.call("MGET", *(f"m{i}" for i in range(22))),
          [b"%d" % i for i in range(20)] + [None, None])
    equal(client.pipeline([("MULTI",), ("INCR", "m1"), *(("INCR", f"t{i}") for i in range(8)),
                           ("PING",), ("EXEC",)])[-1], [2, *range(1, 9), "PONG"])
    equal(client.pipeline([("MULTI",), ("DEL", "t9"), ("INCR", "t9"), ("EXEC",)])[-1], [0, 1])
    add = "local n = 0 for _, k in ipairs(KEYS) do n = n + redis.pcall('INCR', k) end return n"
    equal(client.call("EVAL", add, 1, "s10"), 11)
    equal(client.call("EVAL", add, 8, *(f"s{i}" for i in range(8))), 36)
    equal(client.call("EVAL", "return redis.call('MGET', 'u1', 'u2', 'u3')", 0), [b"1", b"2", b"3"])
    equal(client.pipeline([("RENAME", f"r{i}", f"renamed{i}") for i in range(4)]), ["OK"] * 4)
    equal(client.call("GET", "renamed3"), b"3")
    equal(client.call("MSETNX", *(word for i in range(8) for word in (f"x{i}", "new"))), 0)
    equal(client.call("GET", "x7"), b"7")
    equal(client.pipeline([("Q.TXN", "BEGIN"), ("GET", "q7"), ("INCR", "q8"),
                           ("Q.TXN", "COMMIT")])[1::2], [b"7", [9]])
    equal(set(s.origin.requests.values()), {1}, "the loads of each key")
    s.origin.statuses["t19"] = 400
    refused(client.pipeline([("MULTI",), ("INCR", "m2"), ("INCR", "t19"), ("EXEC",)])[-1], "ORIGIN")
    equal(client.call("GET", "m2"), b"2")


def late_fill(s):
    space = s.cache("late", configuration="single")
    reader, other = connect(space, s.cluster.nodes[0]), connect(space, s.cluster.nodes[1])
    for key, change in (("a", ("SET", "a", "new")), ("b", ("Q.INVALIDATE", "b")),
                        ("c", ("DEL", "c")), ("d", ("FLUSHDB",))):
        s.origin.values[key] = b"old"
        discarded = s.total("origin_late_fills_total")
        with s.origin.held():
            reader.send("GET", key)
            s.origin.await_request("GET", key)
            s.origin.values[key] = b"new"
            other.must(*change)
        equal([reader.receive(), other.call("GET", key)], [b"new", b"new"], f"after {change[0]}")
        equal(s.total("origin_late_fills_total"), discarded + 1, "the discarded fills")


def failures(s):
    with Origin(s.ports[1]) as origin:
        space = s.cache("failures", url=origin.url, configuration="single")
        client = connect(space)
        origin.values.update(cached=b"1", later=b"2", slow=b"3")
        equal(client.call("GET", "cached"), b"1")
        for status in (500, 403, 302):
            origin.statuses[str(status)] = status
            refused(client.call("GET", status), f"ORIGIN the load failed: status {status}")
        equal(origin.requests["GET", "elsewhere"], 0, "the requests after a redirect")
        with origin.held():
            hasty = connect(space)
            hasty.must("CLIENT", "DEADLINE", 300)
            expect(isinstance(hasty.call("GET", "slow"), RespError), "a late load is an error")
        s.set_origin(space, "timeout=50ms", url=origin.url)
        with origin.held():
            refused(client.call("GET", "slower"), "ORIGIN", "the deadline passed")
        s.set_origin(space, url=origin.url)

    def is_open():
        reply = client.call("EXISTS", "later")
        refused(reply, "ORIGIN")
        return "circuit breaker" in reply
    wait_until(is_open, "the circuit breaker opens")
    expect(s.total("origin_breakers_open"), "a metric shows the open breaker")
    equal(client.call("GET", "cached"), b"1")
    with Origin(s.ports[1]) as origin:
        origin.values["later"] = b"2"
        wait_until(lambda: client.call("GET", "later") == b"2", "the origin is used again")


def dead_loader(s):
    space = s.cache("takeover", "timeout=3s", configuration="single")
    s.origin.values["k"] = b"v"
    with s.origin.held(), connect(space, s.cluster.nodes[2]) as client:
        client.send("GET", "k")
        s.origin.await_request("GET", "k")
        s.cluster.nodes[2].kill9()
    equal(Roaming(space, ("ORIGIN", "NOQUORUM", "TRYAGAIN")).must("GET", "k"), b"v")


def clean_stop(s):
    space, node = s.cache("stopping", "write=through", configuration="single"), s.cluster.nodes[2]
    with s.origin.held(), connect(space, node) as reader, connect(space, node) as writer:
        reader.send("GET", "read")
        writer.send("SET", "written", "v")
        s.origin.await_request("GET", "read")
        s.origin.await_request("PUT", "written")
        writer_waits = b"name=origin-write-through"
        with connect(space, node) as admin:
            wait_until(lambda: writer_waits in admin.must("CLIENT", "LIST"), "the writer waits")
        equal(node.terminate(), 0, "the node's status")
        refused(reader.receive(), "TRYAGAIN")
        refused(writer.receive(), "UNKNOWN")


def expiry_and_refresh(s):
    space = s.cache("refresh", "ttl=100ms", "miss-ttl=100ms", configuration="single")
    client = Roaming(space)
    equal(client.must("GET", "k"), None)
    for value in (b"1", b"2"):
        s.origin.values["k"] = value
        wait_until(lambda v=value: client.must("GET", "k") == v, "the cached answer expires")
    s.set_origin(space, "ttl=1h", "refresh-ahead=80%")
    client.must("SET", "hot", "old", "EX", 600)
    client.must("SET", "young", "old")
    s.origin.values.update(hot=b"new", young=b"new")
    misses = s.total("origin_misses_total")
    with s.origin.held():
        wait_until(lambda: client.must("MGET", "young", "hot") == [b"old", b"old"] and
                   s.origin.requests["GET", "hot"], "a refresh begins while hits go on")
    wait_until(lambda: client.must("GET", "hot") == b"new", "the refresh ends")
    expect(client.must("TTL", "hot") > 600, "a refreshed key has a new ttl")
    equal(s.total("origin_misses_total"), misses, "the misses")
    equal(s.origin.requests["GET", "young"], 0, "the loads of a young key")


def definitions(s):
    space = s.keyspace("defined", "single")
    url = f"url={s.origin.url}"
    unlisted = s.origin.url.replace("127.0.0.1", "localhost")
    for options, words in (((f"url={unlisted}",), "--origin-http"),
                           (("url=http://$key/",), "url= takes"), (("ttl=1m",), "needs url="),
                           ((url, "ttl=soon"), "ttl= takes"),
                           ((url, "write=behind"), "needs conditional=")):
        expect(words in s.fails("origin", "set", space.name, *options), f"{options} is refused")
    expect("linearizable" in s.fails("origin", "set", s.keyspace("loose", "eventual").name, url),
           "an eventual keyspace is refused")
    client = connect(space)
    in_reserved = "redis.call('SELECT', 15) return redis.call(ARGV[1], 'k', unpack(ARGV, 2))"
    client.must("EVAL", in_reserved, 0, "SET", "v")
    refused(client.call("Q.ORIGIN", "SET", url), "not empty")
    client.must("EVAL", in_reserved, 0, "DEL")
    s.set_origin(space)
    equal(s.show(space),
          {"state": "active", "pending": 0, "error": "", "options": [url, "timeout=60s"]})
    refused(client.call("Q.ORIGIN", "SET", url, "type=hash"), "cannot change")
    administer(s.cluster, "user", "set", "reader", "on", ">password", "~open:*", "+@read",
               "+select", "keyspace=*")
    reader = connect(space, user="reader")
    s.origin.values.update({"open:1": b"1", "secret": b"2", "later": b"3"})
    equal(reader.call("GET", "open:1"), b"1")
    for words in (("GET", "secret"), ("Q.INVALIDATE", "open:1"), ("Q.ORIGIN", "DROP")):
        refused(reader.call(*words), "NOPERM")
    administer(s.cluster, "origin", "drop", space.name)
    equal(client.call("MGET", "open:1", "later"), [b"1", None])
    equal(dict(s.origin.requests), {("GET", "open:1"): 1}, "the origin's requests")
    refused(client.call("Q.INVALIDATE", "open:1"), "no origin")


def cache_aside(s):
    space, loads = s.keyspace("aside"), []

    def read(client):
        if (value := client.must("GET", "k")) is not None:
            return value
        token = client.must("Q.LOCK", "{k}:load", 100_000, "WAIT", 100_000)
        if (value := client.must("GET", "k")) is None:
            loads.append(value := b"loaded")
            client.must("FENCE", "{k}:load", token, "SET", "k", value, "EX", 3600)
        client.must("Q.UNLOCK", "{k}:load", token)
        return value
    clients = [connect(space, s.cluster.nodes[i % 3]) for i in range(30)]
    with ThreadPoolExecutor(len(clients)) as pool:
        equal(set(pool.map(read, clients)), {b"loaded"})
    equal(len(loads), 1, "the number of loads")
    token = clients[0].must("Q.LOCK", "{k}:load", 100_000)
    equal(clients[1].call("DEL", "k", "{k}:load"), 2)
    refused(clients[0].call("FENCE", "{k}:load", token, "SET", "k", "stale"), "FENCED")
    equal(clients[1].call("GET", "k"), None)


CASES = [
    ("1,000 simultaneous misses cause one origin request", one_load),
    ("commands that read load their key, in the order of a pipeline", commands_load),
    ("hashes and documents are loaded from JSON", types),
    ("MULTI, scripts and commands over partitions load their keys and run once", transactions),
    ("a late fill loses against a write, an invalidation and a flush", late_fill),
    ("a failing origin is an error, never nil", failures),
    ("another node loads the key of a dead node's lease", dead_loader),
    ("a node that stops answers the requests that wait for the origin", clean_stop),
    ("answers expire, and refresh-ahead renews a key without a miss", expiry_and_refresh),
    ("definitions are checked against the allow-list and the user's rights", definitions),
    ("cache-aside with Q.LOCK and FENCE loads once, and refuses a stale value", cache_aside),
]
