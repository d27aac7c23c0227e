#!/usr/bin/env python3
"""Every command and option in COMMAND DOCS of the newest Redis and Valkey exists here, or is left
out with a reason. The same goes for what they allow inside a script, and for their Lua globals."""

import contextlib
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster, free_offset
from lib.commands import OBEY_KEY_RULES, read_table
from lib.peers import server_program
from lib.report import expect, run, wait_until
from lib.resp import Client, Closed, RespError

SERVERS = ("redis-8.8", "valkey-9.1")

# An omitted command has its reason in src/frontend/redis/unsupported.c, which users are told.
REASON = "see docs/reference/redis.md"
CLIENT_FILTERS = "ADDR CAPA DB FLAGS ID IP LADDR LIB-NAME LIB-VER NAME TYPE USER".split()
OPTIONS_LEFT_OUT = {
    # These work (tests/redis/golden/server_valkey9.txt), but the rows do not list them all.
    **dict.fromkeys(
        ("client|kill", "client|list"),
        {"IDLE", "MAXAGE", "PRIMARY", "SKIPME", "YES", "NO"}
        | {prefix + name for name in CLIENT_FILTERS for prefix in ("", "NOT-")},
    ),
    # The command is refused whatever its options are, and says what to use.
    "cluster|replicate": {"NO", "ONE"},
    "cluster|setslot": {"TIMEOUT"},
}
# What scripts may call there and not here, besides the commands that are left out altogether.
NOT_IN_SCRIPTS = {
    "each replica runs the script, and would get the reply of its own node":
        "cluster command lastsave memory pubsub slowlog",
    "of these only the help text is allowed there": "acl client config latency module",
}  # fmt: skip
NOT_IN_HELP = ("object|line", "script|debug")  # aids for DEBUG, and for clients that send them
LUA_LEFT_OUT = {
    "no script may load bytecode": "string.dump",
    "the notice of a library that is not used here": "cmsgpack._COPYRIGHT",
    "internal": "__redis__err__handler __server__err__handler",
    "a script would take this server for Valkey":
        "redis.SERVER_NAME redis.VALKEY_VERSION redis.VALKEY_VERSION_NUM "
        "server.SERVER_NAME server.VALKEY_VERSION server.VALKEY_VERSION_NUM",
}  # fmt: skip
LIST_GLOBALS = """local names = {}
for name, value in pairs(_G) do
  names[#names + 1] = name
  if type(value) == 'table' and name ~= '_G' then
    for field in pairs(value) do names[#names + 1] = name .. '.' .. field end
  end
end
return names"""


def left_out(table):
    return {name for names in table.values() for name in names.split()}


@contextlib.contextmanager
def peer(name, directory):
    port = 6379 + free_offset(1)
    words = [server_program(name), "--port", str(port), "--bind", "127.0.0.1", "--save", ""]
    process = subprocess.Popen(DIE_WITH_PARENT + words, cwd=directory, stdout=subprocess.DEVNULL)

    def connect():
        with contextlib.suppress(Closed):
            return Client("127.0.0.1", port)

    try:
        with wait_until(connect, f"{name} listens") as client:
            yield client
    finally:
        process.kill()
        process.wait()


def tokens(arguments):
    return {a.token.upper() for a in arguments if a.token}.union(
        *(tokens(a.parts) for a in arguments)
    )


def check_commands(client, ours, theirs):
    replies = {name: client.call(*name.split("|")) for name in sorted(set(theirs) - set(ours))}
    silent = [name for name, reply in replies.items() if REASON not in str(reply)]
    expect(not silent, f"missing, and not in unsupported.c: {silent}")


def check_options(ours, theirs):
    missing = {
        name: tokens(theirs[name].arguments)
        - tokens(ours[name].arguments)
        - OPTIONS_LEFT_OUT.get(name, set())
        for name in set(theirs) & set(ours)
    }
    missing = {name: sorted(options) for name, options in missing.items() if options}
    expect(not missing, f"missing options: {missing}")


def check_scripts(client, ours, theirs):
    def is_refused(name):
        reply = client.call("EVAL", "return redis.pcall(unpack(ARGV))", 0, *name.split("|"))
        return isinstance(reply, RespError) and ("not allowed" in reply or "Unknown Redis" in reply)

    excused = left_out(NOT_IN_SCRIPTS)
    refused = [
        name
        for name in sorted(set(theirs) & set(ours))
        if "noscript" not in theirs[name].flags
        and name.partition("|")[0] not in excused
        and is_refused(name)
    ]
    expect(not refused, f"allowed in their scripts only: {refused}")


def check_globals(client, other):
    ours, theirs = ({n.decode() for n in c.must("EVAL", LIST_GLOBALS, 0)} for c in (client, other))
    missing = theirs - ours - left_out(LUA_LEFT_OUT)
    expect(not missing, f"missing in Lua: {sorted(missing)}")


def check_help(client, ours):
    for family in (name.removesuffix("|help") for name in ours if name.endswith("|help")):
        listed = {line.split(" ")[0].lower() for line in client.must(family, "HELP")}
        subs = {
            name.partition("|")[2]: row
            for name, row in ours.items()
            if name.startswith(f"{family}|") and name not in (*OBEY_KEY_RULES, *NOT_IN_HELP)
        }
        wrong = [name for name, row in subs.items() if (name in listed) == row.is_internal]
        expect(not wrong, f"{family} HELP misses these, or lists internal ones: {wrong}")


def body(suite):
    with Cluster(suite.dir, 1, LONG_REQUEST_TIMEOUT) as cluster, cluster.start().client() as client:
        ours = read_table(client)
        with suite.case("each HELP lists the subcommands of its family"):
            check_help(client, ours)
        for name in SERVERS:
            with peer(name, suite.dir) as other:
                theirs = read_table(other)
                with suite.case(f"the Lua globals of {name}"):
                    check_globals(client, other)
            with suite.case(f"the commands of {name}"):
                check_commands(client, ours, theirs)
            with suite.case(f"the options of {name}"):
                check_options(ours, theirs)
            with suite.case(f"what scripts of {name} may call"):
                check_scripts(client, ours, theirs)


if __name__ == "__main__":
    run("commands", body)
