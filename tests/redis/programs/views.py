"""What an operator looks at with redis-cli, and what a browser of keys asks when it connects. Argument: the port of a node."""
import re
import subprocess
import sys

REDIS_CLI = ["timeout", "120", "stdbuf", "-oL", "redis-cli", "-p", sys.argv[1], "-n", "5"]


def cli(*words: str, text: str | None = None) -> str:
    """The slow log may hold binary arguments of earlier programs."""
    done = subprocess.run([*REDIS_CLI, *words], input=text, capture_output=True, text=True,
                          errors="replace", check=False)
    assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
    return done.stdout


def watch(*words: str, until: str) -> str:
    """The output of a view that never ends, up to this pattern."""
    text = ""
    with subprocess.Popen([*REDIS_CLI, *words], stdout=subprocess.PIPE, text=True) as view:
        assert view.stdout
        for line in view.stdout:
            text += line
            if re.search(until, text):
                view.terminate()
                return text
    raise AssertionError(f"no {until} in {text}")


def holds(text: str, *patterns: str) -> None:
    for pattern in patterns:
        assert re.search(pattern, text), f"no {pattern} in {text}"


def look_at_keys() -> None:
    cli("RPUSH", "list", "a", "b", "c")
    cli("SET", "text", "x" * 3000)
    holds(cli("--pipe", text="".join(f"SET key:{i} {i}\r\n" for i in range(3000))), "errors: 0, replies: 3000")
    holds(cli("--bigkeys"), r'Biggest string found \'"text"\' has 3000 bytes', r'Biggest +list found \'"list"\' has 3 items')
    holds(cli("--memkeys"), r'Biggest string found \'"text"\' has 3\d\d\d bytes')
    assert len(cli("--scan", "--pattern", "key:12*").split()) == 111


def look_at_times() -> None:
    holds(watch("--stat", until=r"\n\d+ +\d"), r"keys +mem +clients")
    watch("--latency-history", "-i", "1", until="seconds range")
    cli("CONFIG", "SET", "slowlog-log-slower-than", "0")
    cli("GET", "text")
    cli("CONFIG", "SET", "slowlog-log-slower-than", "10000")
    holds(cli("SLOWLOG", "GET"), r"GET\ntext")
    holds(cli("INFO", "commandstats"), r"cmdstat_get:calls=\d+,usec=\d+,usec_per_call=")
    holds(cli("LATENCY", "HISTOGRAM", "set"), "set\ncalls\n")


def browse() -> None:
    """As browsers of keys do at the start, and for each page of keys."""
    holds(cli("INFO"), "redis_version:7", "redis_mode:", "used_memory:", "connected_clients:")
    assert cli("CONFIG", "GET", "databases").split() == ["databases", "16"]
    assert cli("MODULE", "LIST").strip() == ""
    assert int(cli("DBSIZE")) == 3002
    assert "list" in cli("SCAN", "0", "TYPE", "list", "COUNT", "10000").split()
    assert cli("TYPE", "text").strip() == "string" and int(cli("MEMORY", "USAGE", "text")) > 3000
    holds(cli("CLIENT", "LIST"), r"id=\d+ addr=\S+ ", "cmd=client")


look_at_keys()
look_at_times()
browse()
cli("FLUSHDB")
print("ok")
