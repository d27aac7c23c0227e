"""Every argument of every verb is checked before a node is asked or a file is written. The cases
are generated from the verb table, and a placeholder that is not listed here fails them."""
import os
import re
import select
import socket
from collections.abc import Iterator

from lib.cluster import binary, run_limited
from lib.report import expect
from lib.single import command, single_node
from lib.tls import Authority
from verb_table import Verb, help_of, verbs

LAST_SETTING_COUNTS = ("cert", "feed", "ledger", "secret")
LONG = "x" * 5000
TEXT = ("a", ["", LONG])
NUMBER = ("1", ["", "5x", "1.5", "99999999999999999999"])
ANY: tuple[str, list[str]] = ("a", [])
# A good value and bad ones, by placeholder or by (command, placeholder).
VALUES: dict[str | tuple[str, str], tuple[str, list[str]]] = {
    **dict.fromkeys(["NAME", "DIR", "FILE", "FILE.rdb", "FILE.crt", "FILE.json", "HOST", "RULE",
                     "PREFIX", "SLOT|KEY", "STATE", "SPAN", "TIME", "WRITER", "COMMAND",
                     "ACTION", "KEY-ID", ("saga", "ID"), "SOURCE", "TEMPLATE", "FUNCTION", "FIELD",
                     "FIELDS", "SIZE", "TOPIC", "DURATION", "TARGET", "LOOKUP"], TEXT),
    **dict.fromkeys(["ID", "N", "NODE", "LEVEL", "LEAVES", "COMES", "PARTITION"], NUMBER),
    **dict.fromkeys(["URL", "PERCENT", "TABLE", "COLUMN", "ADDRESS"], TEXT),
    **dict.fromkeys(["SERVICE", "INSTANCE", "PORT", "WEIGHT"], TEXT),
    **dict.fromkeys(["SERIES", "QUERY", "EPSILON", "FIELD:LOW:HIGH", "FIELD:NAMES"], TEXT),
    "ANOMALIES": ("none", ["", LONG]),
    **dict.fromkeys(["SUBJECT", "HOLD", "SCHEDULE", "NAMES"], TEXT),
    **dict.fromkeys(["BUNDLE", "CLIENT", "REPOSITORY"], TEXT),
    **dict.fromkeys(["KEY", "INPUT"], ANY),
    **dict.fromkeys(["KEYSPACE", ("ks", "NAME"), ("topic", "NAME")], ("a", ["", "x" * 250])),
    "STATEMENT": ("SELECT 1", ["", "x" * 100_001]),
    "HASH": ("0" * 64, ["", "0" * 63, "g" * 64]),
    "PLACE": ("0", ["", "1-x", "yesterday"]),
}
# Arguments that are good alone, and what the refusal of their combination must name.
CONFLICTS: dict[tuple[str, ...], list[tuple[list[str], str]]] = {
    ("chaos",): [([flag, value], flag) for flag, value in (
        ("--seconds", "0"), ("--fault-seconds", "31"), ("--seed", "x"), ("--faults", "crash,"),
        ("--faults", "fire"), ("--invariant", "SELECT 'a: b'"), ("--invariant", "shop:"),
        ("--out", LONG))] + [(["--invariant", "a: SELECT 1"] * 17, "--invariant")],
    ("dp", "count"): [(["a", "*"], "epsilon= is missing")],
    ("sum", "open"): [(["a", "length=1", "min=2"], "parties= is missing"),
                      (["a", "length=1", "min=2", "parties=absent"], "parties=absent")],
    ("feed",): [(["a", "prefix=a"], "prefix="), (["a", "subscription=a", "after=0"], "after=")],
    ("diff",): [([], "-f FILE"), (["-f"], "-f needs"), (["-f", "absent.yaml"], "absent.yaml")],
    ("apply",): [([], "-f FILE"), (["-f", "a", "-f", "b"], "-f is given twice"),
                 (["-f", "a", "--timeout", "1s"], "--wait"),
                 (["-f", "a", "--interval", "1s"], "--watch"),
                 (["-f", "a", "--wait", "--timeout", "soon"], "--timeout"),
                 (["-f", "a", "--watch", "--accept-loss", "a"], "--accept-loss")],
    ("init",): [(["a", "b"], "1, 3, 5 or 7"), (["a", "b", "A"], "twice"),
                *(([host], host) for host in ("a:7379", "../a", "a,b", "10.0.0.256", "0.0.0.0")),
                (["a", "memory=much"], "much"), (["a", "backups=relative"], "backups="),
                (["a", "backups=/tmp"], "hides /tmp"), (["a", "backups=/usr/b"], "read-only"),
                (["a", "cluster=a b"], "cluster=")],
    ("clients",): [(["mysql"], "mysql")],
    ("ks", "set"): [(["a", "topic=a", "replicas=1"], "topic=")],
}


def values_of(verb: Verb, placeholder: str) -> tuple[str, list[str]]:
    if placeholder.islower():
        return placeholder.split("|")[0], [LONG] if "|" in placeholder else ["", LONG]
    values = VALUES.get((verb.words[0], placeholder)) or VALUES.get(placeholder)
    expect(values, f"{' '.join(verb.words)}: {placeholder} needs values in VALUES")
    return values or ANY


def wrong_lines(verb: Verb) -> Iterator[tuple[list[str], str]]:
    """Wrong arguments, and what the refusal must name."""
    tokens = [token.strip("[].") for token in verb.usage.split()]
    places = [t for t in tokens[:tokens.index("|") if "|" in tokens else None] if "=" not in t]
    good = [values_of(verb, place)[0] for place in places]
    for i, place in enumerate(places):
        for bad in values_of(verb, place)[1]:
            if bad or not verb.usage.startswith("["):  # an empty filter is none
                yield [*good[:i], bad, *good[i + 1:]], f"'{bad[:20]}"
    yield from CONFLICTS.get(verb.words, ())
    yield [*good, "--nonsense"], "--nonsense"
    yield [*good, "--node", "nowhere"], "--node"
    yield [*good, "--tls", "maybe"], "--tls"
    yield [*good, "--user"], "--user"
    if re.match(r"[A-Za-z]+[. ]|[A-Z]+$", verb.usage):
        yield ["--json"], "missing"
    if not re.search(r"[A-Za-z]\.\.\.", verb.usage.replace("value...", "")):
        yield [*good, "surplus"], "surplus"
    if "name=value" in tokens:
        yield [*good, "=1"], "=1"
    elif "=" in verb.usage and verb.words != ("user", "explain"):  # its COMMAND may have any word
        yield [*good, "nonsense=1"], "nonsense=1"
        for name, placeholder in (token.split("=") for token in tokens if "=" in token):
            value, bads = values_of(verb, placeholder)
            is_list = f"[{name}={placeholder}]..." in verb.usage
            if verb.words[0] not in LAST_SETTING_COUNTS and not is_list:
                yield [*good, f"{name}={value}", f"{name}=2"], f"{name}= is given twice"
            for bad in bads:
                yield [*good, f"{name}={bad}"], f"{name}={bad[:20]}"
    for flag in re.findall(r"^    (--[a-z-]+) [A-Z]+  ", help_of(verb.words[0]), re.M):
        yield [*good, flag], flag


def wrong_arguments_are_named(directory: str) -> None:
    place = os.path.join(directory, "arguments")
    os.mkdir(place)
    faults, tried = [], 0
    with socket.create_server(("127.0.0.1", 0)) as node:
        at = ["--node", f"127.0.0.1:{node.getsockname()[1]}"]
        for verb in verbs():
            lines = wrong_lines(verb) if verb.is_of_noun else [(["--nonsense", "1"], "--nonsense")]
            for words, named in lines:
                line = [*verb.words, *(at if verb.is_of_noun else []), *words]
                done = run_limited([binary(), *line], cwd=place, input="")
                said = done.stdout + done.stderr
                was_asked = bool(select.select([node], [], [], 0)[0])
                if was_asked:
                    node.accept()[0].close()
                if done.returncode != 2 or named not in said or was_asked:
                    faults.append(f"{' '.join(line):.120}: {done.returncode} {said:.200}")
                tried += 1
    expect(not faults, f"{len(faults)} of {tried} are not refused by name:\n" + "\n".join(faults))
    expect(not os.listdir(place), f"a refused command has written {os.listdir(place)}")
    expect(tried > 500, f"only {tried} lines were tried")


def released_spellings_work(directory: str) -> None:
    authority = Authority(os.path.join(directory, "spellings"))
    with single_node(directory, *authority.node_flags("1"), tls=authority.context()) as node:
        def says(*words: str, stdin: str = "") -> str:
            status, said = command(*words, "--tls-ca", authority.ca, node=node, stdin=stdin)
            expect(status == 0, f"{words}: {status} {said}")
            return said

        for mode in "on", "yes", "true", "1", "ON", "required":
            says("ks", "list", "--tls", mode)
        says("limits", "")
        expect("default" in says("group", "list", ""), "an empty filter hides groups")
        says("feed", "default", "after=$", "after=0", "until=now")
        for value in "1", "true":
            said = says("ks", "create", "a", "replicas=1", "accept-risk=1", f"dry-run={value}")
            expect("nothing was done" in said, said)
        says("saga", "define", "order", "-",
             stdin='{"steps": [{"name": "a", "do": "a", "retries": 0}]}')
        says("saga", "start", "order", '{"url":"/a?b=c"}', "id=one", "id=one")
        expect("/a?b=c" in says("saga", "show", "one"), "an input with a = is lost")
        expect("one" in says("saga", "list", "state="), "an empty state hides sagas")
    with single_node(directory) as node:
        for mode in "off", "no", "OFF":
            done = command("ks", "list", "--tls", mode, node=node)
            expect(done[0] == 0, f"--tls {mode}: {done}")


CASES = [("every wrong argument of every verb is refused by name", wrong_arguments_are_named),
         ("the spellings of the releases work, and JSON is no setting", released_spellings_work)]
