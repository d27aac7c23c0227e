#!/usr/bin/env python3
"""The audit log is complete and exact, and no log or command prints a control character.

Routes and commands come from the product's tables. A new one must leave a line, or be listed in
NOT_ADMINISTRATIVE with the reason."""
import contextlib
import json
import os
import re
import socket
import sys
import tempfile
import urllib.parse
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import Cluster
from lib.report import WATCHDOG, expect, run_cases, wait_until
from lib.resp import encode
from lib.single import AS_ADMIN, FLAGS, PASSWORD, command, request, require_login, single_node

# Of the commands in the categories admin or dangerous, and of the writes that name no key.
NOT_ADMINISTRATIVE = {
    "reads": "acl|dryrun acl|getuser acl|list acl|users client|list config|get info keys role "
             "latency|doctor latency|graph latency|histogram latency|history latency|latest "
             "lastsave module|list pfselftest slowlog|get slowlog|len sort_ro "
             "q.consumer|keyspaces q.consumer|list q.feed|subscriptions q.link|status "
             "q.dataset|list",
    "a link sends it every few seconds": "q.link|hello q.link|edge q.link|merge",
    "no client may send it": "q.consumer|guard q.consumer|restore q.consumer|spare "
                             "q.dataset|charge q.dataset|close q.dataset|grant q.dataset|settle "
                             "q.sum|store",
    "it needs subjects=hashtag (tests/privacy/subjects)":
        "q.subject|erase q.subject|keys q.subject|mark q.subject|purge q.subject|status "
        "q.subject|delete q.subject|follow q.subject|hold q.subject|holds q.subject|release "
        "q.subject|scan",
    "changes only the client's own state": "client|no-evict q.session|open q.session|close",
    "a subscription's reader sends it after each batch": "q.feed|ack",
    "writes keys or records": "sort restore q.restore q.txn|commit q.topic|add",
    "reads an origin, or only the nodes send it": "q.origin|show q.origin|configure",
    "gives a secret share": "q.sum|add",
    "caches a script, as EVAL does": "q.txn|script",
}
# The arguments with which these change something. Any other command gets "1" for each argument.
ARGUMENTS = {"acl|log": ["RESET"], "q.ledger": ["APPROVE", "x", "y"]}
HOSTILE = 'Zürich "x" status=200 \\n\n\x1b[2J\x7f\u009b'
CONTROL = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f]")


class Log:
    def __init__(self, directory):
        self.path = Path(tempfile.mkdtemp(dir=directory), "audit.log")
        self.flags = ["--audit-file", str(self.path)]
        self.seen = 0

    def new_changes(self):
        lines = self.path.read_text(encoding="utf-8").split("\n")[:-1]
        new, self.seen = lines[self.seen:], len(lines)
        return [event for event in map(json.loads, new) if event["event"] == "admin"]

    def expect(self, *wanted):
        found = [(event["what"], event.get("result")) for event in self.new_changes()]
        expect(found == list(wanted), f"the log has {found}, not {wanted}")


@contextlib.contextmanager
def audited_node(directory):
    log = Log(directory)
    with single_node(directory, *log.flags, "--debug-commands", "on") as node:
        require_login(node)
        log.expect(("ACL SETUSER admin on >*** ~* &* +@all", "OK"),
                   ("ACL SETUSER default off", "OK"))
        yield node, log
    expect(command("audit", "verify", log.path)[0] == 0, "the chain is broken")
    expect(not CONTROL.search(log.path.read_bytes().decode()), "a control character is raw")


def admin(node):
    client = node.client()
    client.must("AUTH", "admin", PASSWORD)
    return client


def every_route(directory):
    with audited_node(directory) as (node, log):
        table = request(node, "GET", "/no-such-route", authorization=AS_ADMIN)[1]
        paths = re.findall(r"^  (?:GET|POST) +(\S+)", table, re.MULTILINE)
        expect("/v1/users/*/drop" in paths, table)
        for path in (path.replace("*", "77") for path in paths):
            request(node, "GET", path, authorization=AS_ADMIN)
            log.expect()
            status, _ = request(node, "POST", path, "", AS_ADMIN)
            found = [(e["what"], e.get("user"), e["status"]) for e in log.new_changes()]
            expect(status == 405 or found == [(f"POST {path}", "admin", status)],
                   f"{path}: {found}")


def topic_changes(directory):
    with audited_node(directory) as (node, log):
        for path, body in (("/v1/topics", "name=events&retention=7d"),
                           ("/v1/topics/events", "retention.bytes=1024"),
                           ("/v1/kafka/settings", "num.partitions=2"),
                           ("/v1/topics/events/drop", "")):
            request(node, "POST", path, body, AS_ADMIN)
            found = [(e["what"], e["status"]) for e in log.new_changes()]
            wanted = f"POST {path} {body.replace('&', ' ')}".strip()
            expect(found == [(wanted, 200)], f"{path}: {found}")


def administrative_commands(client):
    """{name: words of a request}"""
    rows = [row for info in client.must("COMMAND") for row in info[9] or [info]]
    exempt = set(" ".join(NOT_ADMINISTRATIVE.values()).split())
    found = {}
    for name, arity, flags, first_key, _, _, categories, *_ in rows:
        is_keyless_write = "write" in flags and not first_key and "movablekeys" not in flags
        if is_keyless_write or {"@admin", "@dangerous"} & set(categories):
            words = name.decode().split("|")
            found[name.decode()] = words + ARGUMENTS.get(name.decode(),
                                                         ["1"] * (abs(arity) - len(words)))
    expect(exempt <= set(found), f"not in the table any more: {exempt - set(found)}")
    return {name: words for name, words in found.items() if name not in exempt}


def every_command(directory):
    with audited_node(directory) as (node, log):
        with admin(node) as client:
            commands = administrative_commands(client)
        expect({"acl|setuser", "config|set", "flushall", "function|load"} <= set(commands),
               f"{commands}")
        missing = []
        for name, words in commands.items():
            for in_multi in False, True:
                with admin(node) as client:
                    if in_multi:
                        client.must("MULTI")
                    reply = client.call(*words)
                    if in_multi and reply != "QUEUED":
                        continue
                    if in_multi:
                        log.expect()
                        client.call("EXEC")
                found = [(e["user"], e["what"].split()[0]) for e in log.new_changes()]
                if found != [("admin", words[0])]:
                    missing.append((name, in_multi, found))
        expect(not missing, f"without exactly one line: {missing}")


def results_and_wrappers(directory):
    with audited_node(directory) as (node, log), admin(node) as client:
        client.pipeline([("SET", "k", "v"), ("CONFIG", "GET", "*"), ("ACL", "LOG"),
                         ("ACL", "SETUSER", "bob", "<hidden"), ("ACL", "DELUSER", "bob"),
                         ("CONFIG", "SET", "requirepass", "hidden", "hz", "10"),
                         ("FUNCTION", "LOAD", "#!lua name=lib\nhidden")])
        log.expect(("ACL SETUSER bob (1 more)", "ERR"), ("ACL DELUSER bob", "OK"),
                   ("CONFIG SET requirepass *** hz 10", "ERR"),
                   ('FUNCTION LOAD "#!lua name=lib" (21 bytes)', "ERR"))
        client.must("CONFIG", "SET", "requirepass", "hidden")
        log.expect(("CONFIG SET requirepass ***", "OK"))
        client.pipeline([("MULTI",), ("FLUSHDB",), ("SET", "k", "v"), ("SWAPDB", "x", "1"),
                         ("CONFIG", "RESETSTAT"), ("EXEC",)])
        client.pipeline([("MULTI",), ("FLUSHDB",), ("DISCARD",)])
        log.expect(("FLUSHDB", "OK"), ("SWAPDB x 1", "ERR"), ("CONFIG RESETSTAT", "OK"))
        client.pipeline([("WATCH", "k"), ("SET", "k", "w"), ("MULTI",), ("FLUSHDB",), ("EXEC",)])
        log.expect(("FLUSHDB", "ABORTED"))
        session = client.must("Q.SESSION", "OPEN")
        client.must("Q.SESSION", "CALL", session, 1, "FLUSHALL")
        log.expect(("FLUSHALL", "OK"))
        client.must("Q.EXPLAIN", "SWAPDB", 0, 1)
        client.call("Q.EXPLAIN", "SWAPDB", "x", 1)
        log.expect(("SWAPDB 0 1", "OK"), ("SWAPDB x 1", "ERR"))

        words = ["ACL", "SETUSER", "long", *(f"~{i:0100}" for i in range(120)), "+@all"]
        client.call(*words)
        parts = log.new_changes()
        expect([part.get("continues") for part in parts] == [True, None], f"{len(parts)} lines")
        expect("".join(part["what"] for part in parts) == " ".join(words), "a long change is cut")


def consumers(directory):
    """The runner subscribes, which is an administrative command for a client."""
    with audited_node(directory) as (node, log), admin(node) as client:
        words = "Q.CONSUMER CREATE copier TRIGGER from=default/in: keys=out:$suffix copy=yes"
        client.must(*words.split())
        client.must("SET", "in:1", "v")
        wait_until(lambda: client.must("EXISTS", "out:1"), "the copy")
        client.must("Q.CONSUMER", "LIST")
        client.must("Q.CONSUMER", "DROP", "copier")
        wait_until(lambda: not client.must("Q.FEED", "SUBSCRIPTIONS"), "the subscription ends")
        log.expect((words, "OK"), ("Q.CONSUMER DROP copier", "OK"))


def private_queries(directory):
    with audited_node(directory) as (node, log), admin(node) as client:
        changes = ["FT.CREATE i SCHEMA name TAG",
                   "Q.DATASET CREATE d index=i unit=name delay=1ms epsilon=1",
                   "Q.SUM OPEN r LENGTH 1 MIN 2"]
        for words in changes:
            client.must(*words.split())
        client.must("Q.SUM", "ADD", "r", "a-secret")
        for _ in range(2):
            client.call("Q.DP", "COUNT", "d", "@name:{ann}", "EPSILON", 1)
        log.expect(*((words, "OK") for words in changes), ("Q.DP COUNT d (3 more)", "OK"),
                   ("Q.DP COUNT d (3 more)", "BUDGET"))


def mistyped_passwords(directory):
    with audited_node(directory) as (node, log), admin(node) as client:
        for words, line in ((["bob", "on >s3cret +@read"], "bob (1 more)"),
                            (["bob", "(+get >s3cret)"], "bob (1 more)"),
                            (["bob", "on", "s3cret"], "bob (2 more)"),
                            (["bob", ">my", "s3cret"], "bob (2 more)"),
                            (["bob on s3cret"], '"bob ***"'), ([">s3cret"], ">***"),
                            (["bob", "on", ">s3cret", "+get"], "bob on >*** +get")):
            client.call("ACL", "SETUSER", *words)
            found = [event["what"] for event in log.new_changes()]
            expect(found == [f"ACL SETUSER {line}"], f"{words}: {found}")
            client.pipeline([("MULTI",), ("ACL", "SETUSER", *words), ("EXEC",)])
            for noun in "users", "roles", "no-such-route":
                name = urllib.parse.quote(words[0]) if noun != "no-such-route" else "bob"
                body = urllib.parse.urlencode([("word", word) for word in words[1:]])
                request(node, "POST", f"/v1/{noun}/{name}", body, AS_ADMIN)
            log.new_changes()
        client.call("ACL", "DELUSER", "bob", "on >s3cret")
        log.expect(('ACL DELUSER bob "on >***"', "OK"))
        request(node, "POST", "/v1/users/bob", "word=on&s3cret=", AS_ADMIN)
        log.expect(("POST /v1/users/bob (2 more)", None))
        request(node, "POST", "/v1/users/bob", "word=on", AS_ADMIN)
        log.expect(("POST /v1/users/bob word=on", None))
        text = log.path.read_text(encoding="utf-8")
        expect("s3cret" not in text, text)


def clients_that_leave(directory):
    """Without a quorum the change waits. Its client resets the connection before any answer."""
    log = Log(directory)
    with Cluster(tempfile.mkdtemp(dir=directory), flags=["--memory", "128MB"]) as cluster:
        node = cluster.node(1)
        node.flags = log.flags
        cluster.start()
        for other in cluster.nodes[1:]:
            other.pause()
        for port, text in ((node.redis_port, encode("ACL", "SETUSER", "gone")),
                           (node.admin_port, b"POST /v1/users/gone?word=on HTTP/1.1\r\n"
                                             b"Host: localhost\r\n\r\n")):
            with socket.create_connection((node.host, port), WATCHDOG) as s:
                s.sendall(text)
                node.metrics()  # a turn has passed
                s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
            found = wait_until(log.new_changes, f"a line for {text}")
            expect(len(found) == 1 and "gone" in found[0]["what"], f"{found}")


def joins(directory):
    log = Log(directory)
    with Cluster(tempfile.mkdtemp(dir=directory), nodes=1, flags=FLAGS, extra_ports=1) as cluster:
        cluster.node(1).flags = log.flags
        cluster.start()
        cluster.add_node()
        cluster.start()
        expect("JOIN node=2" in [event["what"] for event in log.new_changes()], "no line")


def text_is_exact(directory):
    alert = urllib.parse.urlencode({"text": HOSTILE, "key": "007", "level": "7"})
    with audited_node(directory) as (node, log), admin(node) as client:
        request(node, "POST", "/v1/alerts", alert, AS_ADMIN)
        client.call("ACL", "DELUSER", HOSTILE)
        post, deluser = (event["what"] for event in log.new_changes())
        decode = json.JSONDecoder().raw_decode
        expect(decode(post.removeprefix("POST /v1/alerts text="))[0] == HOSTILE, post)
        expect(decode(deluser.removeprefix("ACL DELUSER "))[0] == HOSTILE, deluser)
        client.call("AUTH", HOSTILE, "wrong")
        refusal = json.loads(log.path.read_text(encoding="utf-8").split("\n")[-2])
        expect(refusal["user"] == HOSTILE, f"{refusal}")
        wait_until(lambda: " what=" in node.log(), "the log has the alert")
        expect(decode(node.log().partition(" what=")[2])[0] == HOSTILE, node.log())
        expect(not CONTROL.search(node.log()), "the log has a control character")
    with single_node(directory, "--log-format", "json") as node:
        request(node, "POST", "/v1/alerts", alert)
        line = next(line for line in node.log().split("\n") if "violation" in line)
        expect(json.loads(line)["fields"] == {"key": "007", "level": "7", "what": HOSTILE}, line)
        expect(not CONTROL.search(line), line)


def commands_print_no_control_characters(directory):
    with single_node(directory) as node, node.client() as client:
        steps = [{"name": "a", "do": "a", "retries": 0}]
        command("saga", "define", "s", "-", node=node, stdin=json.dumps({"steps": steps}))
        client.must("FCALL", "saga_start", 1, "{saga}", "s", "one", HOSTILE)
        client.must("FCALL", "saga_failed", 1, "{saga}", "one/a/do", 1, HOSTILE)
        for words in (["saga", "list", "state=undone"], ["saga", "show", "one"],
                      ["saga", "show", HOSTILE.replace("=", "")], ["ks", HOSTILE], [HOSTILE]):
            said = command(*words, node=node)[1]
            expect("Zürich" in said and "\\u009b" in said and not CONTROL.search(said), repr(said))
        shown = json.loads(command("saga", "show", "one", node=node)[1].split("\n")[0])
        expect(shown["input"] == HOSTILE, f"{shown}")


CASES = [
    ("every admin route that takes a POST leaves a line", every_route),
    ("a change of topics has a line with its settings", topic_changes),
    ("every administrative Redis command leaves a line, also in MULTI", every_command),
    ("a line has the result and no secret, also through wrappers", results_and_wrappers),
    ("a consumer's definition has a line, and its work has none", consumers),
    ("a private query is logged without its text, and a share is not logged", private_queries),
    ("a mistyped password is not logged", mistyped_passwords),
    ("a change whose client leaves has a line", clients_that_leave),
    ("a node that joins has a line", joins),
    ("logs keep a user's text exactly", text_is_exact),
    ("commands print no control characters", commands_print_no_control_characters),
]

if __name__ == "__main__":
    run_cases("audit", CASES)
