"""Consumers, links, origins, data sets, indexes, sagas and alarms."""
import contextlib
import json
import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from lib.proxy import Proxy
from lib.remedies import Site, follows
from lib.released import LEVEL_3, released_binary
from lib.report import expect, wait_until

LARGE = "x" * 150_000


def restore_anew(site):
    site.quorate("backup", f"{site.dir}/backup")
    site.stop_all()
    site.node(1).wipe()
    site.start()
    site.quorate("restore", f"{site.dir}/backup")


@follows("CONSUMER_PAUSED", "CONSUMER_BACKLOG_FULL", "CONSUMER_RESTORED")
def idle_consumer(site):
    def await_copy(key):
        site.await_reply(1, "HSET", key, "f", "v")
        site.await_reply(b"v", "HGET", key, "f", keyspace="copy")
    site.add_keyspace("copy")
    site.must("Q.CONSUMER", "CREATE", "copier", "trigger", "from=default/in:", "keys=$key",
              "copy=yes", "backlog=1mb", keyspace="copy")
    await_copy("in:first")
    site.quorate("consumer", "pause", "copier", "into=copy")
    advice = site.warning("CONSUMER_BACKLOG_FULL", lambda: site.redis("HSET", "in:0", "f", LARGE))
    site.consult(advice, "paused")
    site.obey(site.warning("CONSUMER_PAUSED"))
    await_copy("in:resumed")
    restore_anew(site)
    site.obey(site.warning("CONSUMER_RESTORED"))
    await_copy("in:adopted")


@follows("CONSUMER_FAILS")
def failing_consumer(site):
    site.must("FUNCTION", "LOAD", "#!lua name=failing\nredis.register_function('fail', "
                                  "function() return redis.error_reply('bad record') end)")
    site.must("Q.CONSUMER", "CREATE", "failing", "trigger", "from=default/in:", "keys=out",
              "function=fail")
    site.must("SET", "in:1", "v")
    site.consult(site.warning("CONSUMER_FAILS"), "bad record")
    site.quorate("consumer", "skip", "failing")


@follows("SUBSCRIPTION_FULL")
def subscription_without_a_reader(site):
    site.must("Q.FEED", "SUBSCRIBE", "reader", "in:", "BACKLOG", "1mb")
    advice = site.warning("SUBSCRIPTION_FULL", lambda: site.redis("SET", "in:1", LARGE))
    site.must("Q.FEED", "UNSUBSCRIBE", advice[2], keyspace=advice[1])
    site.must("SET", "in:1", LARGE)


@follows("LINK_FAILS", "LINK_RESCANS", "LINK_RESTORED")
def interrupted_link(site):
    def await_copy(key):
        source.await_reply("OK", "SET", key, "v")
        site.await_reply(b"v", "GET", key, keyspace="copy")
    with (Site(f"{site.dir}/source") as source,
          contextlib.closing(Proxy(0, ("127.0.0.1", source.node(1).redis_port))) as proxy):
        address = f"127.0.0.1:{proxy.listener.getsockname()[1]}"
        options = [f"from=redis://{address}/default", "mode=mirror"]
        source.begin()
        site.restart(site.node(1), "--link-to", address)
        site.add_keyspace("copy")
        site.quorate("link", "create", "copy", *options)
        await_copy("first")
        source.stop_all()
        site.consult(site.warning("LINK_FAILS"), "retrying")
        source.start()
        await_copy("restarted")
        restore_anew(site)
        site.quorate(*site.command_in(site.warning("LINK_RESTORED")), *options)
        await_copy("restored")
        proxy.delay = 0.2
        site.consult(site.warning("LINK_RESCANS", lambda: source.must("FLUSHALL")), "mirror")
        await_copy("scanned")
        site.cured("LINK_RESCANS")
        site.quorate("link", "drop", "copy")


@follows("ORIGIN_FAILS", "ORIGIN_RESTORED")
def failing_origin(site):
    statuses, stored = [409], []

    class Origin(BaseHTTPRequestHandler):
        def reply(self, status):
            self.send_response_only(status)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def do_GET(self):
            self.reply(404)

        def do_PUT(self):
            stored.append((statuses[-1], self.rfile.read(int(self.headers["Content-Length"]))))
            self.reply(statuses[-1])

    with ThreadingHTTPServer(("127.0.0.1", 0), Origin) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        address = f"127.0.0.1:{server.server_port}"
        site.restart(site.node(1), "--origin-http", address)
        site.add_keyspace("cache")
        options = [f"url=http://{address}/$key", "write=behind", "conditional=no"]
        site.quorate("origin", "set", "cache", *options)
        site.await_reply("OK", "SET", "k", "first", keyspace="cache")
        site.consult(site.warning("ORIGIN_FAILS"), "409")
        statuses.append(200)
        site.cured("ORIGIN_FAILS")
        restore_anew(site)
        site.quorate(*site.command_in(site.warning("ORIGIN_RESTORED")), *options)
        site.await_reply("OK", "SET", "k", "second", keyspace="cache")
        wait_until(lambda: (200, b"second") in stored, "the origin gets the write")
        server.shutdown()


@follows("DATASET_LOCKED")
def restored_data_set(site):
    site.must("FT.CREATE", "people", "SCHEMA", "who", "TAG")
    site.must("Q.DATASET", "CREATE", "census", "index=people", "unit=who", "epsilon=9", "delay=1ms")
    restore_anew(site)
    site.obey(site.warning("DATASET_LOCKED"), TOTAL=9)
    query = ("Q.DP", "COUNT", "census", "*", "EPSILON", "0.01")
    wait_until(lambda: isinstance(site.redis(*query), int), lambda: site.redis(*query), 0.1)


@follows("INDEX_OVER_LIMIT", is_started=False)
def large_index(site):
    def records():
        info = site.redis("FT.INFO", "tags")
        return re.search(r"num_records', (\d+)|$", str(info))[1]
    program, site.binary = site.binary, released_binary(LEVEL_3)  # level 4 stores indexes
    site.begin()
    site.binary = program
    site.restart(site.node(1))
    site.must("FT.CREATE", "tags", "SCHEMA", "t", "TAG", "SORTABLE")
    for n in range(240):
        site.await_reply("OK", "HMSET", f"doc:{n}", "t", f"{n},{LARGE}")
    site.warning("INDEX_OVER_LIMIT")
    site.flags[site.flags.index("--memory") + 1] = "1GB"
    site.restart(site.node(1))
    wait_until(lambda: records() == "480", lambda: site.redis("FT.INFO", "tags"), 0.2)


@follows("MEMORY_OVERDRAWN")
def large_feed(site):
    site.must("Q.FEED", "BEGIN", "1gb")
    for _ in range(128):
        site.must("EVAL", "for i = 1, 25 do redis.call('SET', KEYS[1] .. i, 1) end", 1, "k" * 40000)
    site.consult(site.warning("MEMORY_OVERDRAWN"), "feed")
    site.await_reply("OK", "Q.FEED", "END")


@follows("SAGAS_PARKED")
def parked_saga(site):
    step = {"name": "pay", "do": "pay", "undo": "refund", "retries": 0, "undo_retries": 0,
            "limit_ms": 10}
    Path(site.dir, "saga.json").write_text(json.dumps({"steps": [step]}))
    site.quorate("saga", "define", "order", f"{site.dir}/saga.json")
    site.quorate("saga", "start", "order", "{}", "id=first")
    site.consult(site.warning("SAGAS_PARKED"), "first")
    site.quorate("saga", "retry", "first", "settled=yes")


@follows("ETCD_ALARM", "WHY_ETCD_ALARM")
def raised_alarm(site):
    site.etcdctl("put", "k", "v")
    site.etcd("maintenance/alarm", action="ACTIVATE", memberID=1, alarm="NOSPACE")
    site.warning("ETCD_ALARM")
    site.diagnosis("WHY_ETCD_ALARM", "etcd")
    expect("NOSPACE" in site.etcdctl("alarm", "list"), "the alarm is not listed")
    site.etcdctl("alarm", "disarm")
    site.etcdctl("put", "k", "v")
