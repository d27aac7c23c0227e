"""What people and shells type: settings in files, completion, questions at a terminal; and what scripts read: --json."""
import json
import os
import pty
import signal
import subprocess
import urllib.parse
import urllib.request
from pathlib import Path

from lib.cluster import ROOT, Cluster, binary
from lib.report import WATCHDOG, expect, wait_until
from lib.secured import SecuredCluster, environment

NOBODY = "127.0.0.1:1"
NEEDS = {"ks": ["list"], "node": ["list"], "group": ["list"], "rebalance": ["status"], "version": ["show"], "backup": ["{}/none"],
         "export": ["{}/none.rdb"], "price": ["default"], "why-unavailable": ["default"], "explain": ["default"], "config": ["show"],
         "schedule": ["list"]}


def quorate(*words, **options):
    done = subprocess.run([binary(), *words], capture_output=True, text=True, timeout=WATCHDOG, stdin=subprocess.DEVNULL, check=False,
                          **options)
    return done.returncode, done.stdout, done.stderr


def a_file_is_checked_before_it_is_used(directory):
    path = os.path.join(directory, "a.yaml")
    clean = {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")}
    for text, claim in (("node: 1\npeers:\n  1: 10.0.0.1:7379\n  2: 10.0.0.2:7379\nmemory: 1.5 GB\n", ""),
                        ("memory: 1.5 GB\nrequest-timeout: 2 s\n", ""), ("memroy: 1GB\n", "line 1: there is no setting memroy, did you mean memory"),
                        ("redis-port: 1\nmemory: much\n", "line 2: "), ("peers: 1=a:1\n", "--node")):
        with open(path, "w", encoding="ascii") as f:
            f.write(text)
        code, out, said = quorate("config", "check", path, env=clean)
        expect((code, claim in said) == (1 if claim else 0, True), f"{text}: {code} {out} {said}")
    code, example, _ = quorate("config", "example")
    with open(path, "w", encoding="ascii") as f:
        f.write(example.replace("#redis-port: 6379", "redis-port: 7001"))
    expect("redis-port: 7001" in open(path, encoding="ascii").read(), "the example has every setting")
    expect(quorate("config", "check", path, env=clean)[0] == 0, "the example is good")


def a_node_tells_its_settings_and_names(directory):
    with SecuredCluster(os.path.join(directory, "told"), nodes=1) as cluster:
        node = cluster.start()
        at, login = cluster.admin_address(), cluster.by_password("admin")
        told = {s["name"]: s for s in json.loads(cluster.quorate("config", "show", "--json"))["settings"]}
        expect(told["redis-port"] == {"name": "redis-port", "value": str(node.redis_port), "from": "--redis-port"}, f"{told['redis-port']}")
        expect(told["io"]["from"] == "default", f"{told['io']}")

        words = f"(quorate ks --node {at} show '')"
        script = f"source {ROOT}/share/completions/quorate.bash; COMP_WORDS={words}; COMP_CWORD=5; _quorate; echo ${{COMPREPLY[@]}}"
        done = subprocess.run(["bash", "-c", script], capture_output=True, text=True, check=True, timeout=WATCHDOG,
                              env={**environment(login), "PATH": f"{os.path.dirname(binary())}:{os.environ['PATH']}"})
        expect(done.stdout.split() == ["core", "default"], f"names of keyspaces: {done}")

        cluster.make_keyspace("orders", "replicas=1", "--accept-risk")
        with node.client() as client:
            wait_until(lambda: client.call("SELECT", "orders") == "OK" and client.call("SET", "k", "v") == "OK", "it serves")
        for answer, left in (("n", True), ("y", False)):
            told, code = at_a_terminal(answer, "ks", "drop", "orders", "--node", at, login=login)
            expect("with its 1 keys?" in told and code == (1 if left else 0), f"{answer}: {code} {told}")
            expect((cluster.run(login, "ks", "show", "orders").returncode == 0) == left, f"{answer}: it is there: {not left}")


def a_password_is_asked_for(directory):
    with SecuredCluster(os.path.join(directory, "asked"), nodes=1) as cluster:
        cluster.start()
        at = cluster.admin_address()
        cluster.add_user("ann", "role=admin")
        for answer, name in ((cluster.password("ann"), "ann"), ("wrong", None)):
            told, code = at_a_terminal(answer, "user", "list", "--user", "ann", "--node", at, login=cluster.anonymous())
            expect("Password of ann: " in told and answer not in told and ("role=admin" in told) == bool(name) == (code == 0), f"{code} {told}")
        code, _, said = quorate("user", "list", "--user", "ann", "--node", at, env=environment(cluster.anonymous()))
        expect(code == 1 and "--password-file" in said, f"who cannot be asked is told how to say it: {said}")


def at_a_terminal(answer, *words, login, prefix=()):
    process, terminal = pty.fork()
    if process == 0:
        command = [*prefix, binary(), *words]
        os.execvpe(command[0], command, environment(login))
    told = b""
    try:
        while piece := os.read(terminal, 4096):
            told += piece
            if piece.endswith((b"[y/N] ", b"Password of ann: ")):
                os.write(terminal, f"{answer}\n".encode())
    except OSError:  # it has ended
        pass
    os.close(terminal)
    return told.decode(), os.waitstatus_to_exitcode(os.waitpid(process, 0)[1])


def a_log_is_json_and_rotates(directory):
    log = os.path.join(directory, "node.log")

    def lines(path):
        with open(path, encoding="utf-8") as f:
            return [json.loads(line) for line in f if line.endswith("\n")]

    with Cluster(os.path.join(directory, "logged"), nodes=1, flags=["--log-format", "json", "--log-file", log]) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        leads = wait_until(lambda: [line for line in lines(log) if line["message"] == "leads"], "the node logs that it leads")
        founding = [line for line in lines(log) if line["message"].startswith("founding the cluster")]
        expect(len(founding) == 1 and founding[0]["level"] == "info" and founding[0]["time"].endswith("Z"), f"{lines(log)}")
        expect(leads[0]["fields"]["part"] in (1, 2), f"its members are values: {lines(log)}")
        os.rename(log, log + ".1")
        os.kill(node.pid, signal.SIGHUP)
        wait_until(lambda: os.path.exists(log), "the log is opened anew")
        told = urllib.parse.urlencode({"text": "a write was lost", "key": "k", "level": "default"}).encode()
        urllib.request.urlopen(f"http://127.0.0.1:{node.admin_port}/v1/alerts", told, timeout=WATCHDOG).close()
        wait_until(lambda: any(line.get("fields", {}).get("what") == "a write was lost" for line in lines(log)),
                   lambda: f"it goes on in the new file: {lines(log)}")


def failures_are_json_where_that_was_asked(directory):
    code, commands, _ = quorate("help", "--names")
    asked = 0
    for name in commands.split():
        if "--json" not in quorate("help", "--names", name)[1].split() or name in ("import", "top"):
            continue
        words = [word.format(directory) for word in NEEDS.get(name, [])]
        for more, error in ((["--node", NOBODY], None), (["--nonsense"], "USAGE")):
            code, out, said = quorate(name, *words, *more, "--json")
            answer = json.loads(out or "null")
            expect(code and answer and answer["reason"] and error in (None, answer["error"]), f"{name} {more}: {code} {out!r} {said!r}")
            asked += 1
    expect(asked > 20, f"{asked} were asked")


def descriptions_agree(directory):
    summary = quorate("--help")[1].splitlines()[0].removeprefix("quorate: a ").removesuffix(".")
    expect(all(name in summary for name in ("Redis", "etcd", "Kafka", "S3")), summary)
    expect(quorate("help", "--man", directory)[0] == 0, "the manual pages are not written")
    package = Path(binary()).with_name("CPackConfig.cmake")  # only in a build directory
    lines = {Path(directory, "quorate.1"): f"quorate \\- a {summary}",
             Path(ROOT, "share/helm/quorate/Chart.yaml"): f"description: A {summary}",
             Path(ROOT, "share/systemd/quorate.service"): f"Description=Quorate, a {summary}"}
    if package.exists():
        lines[package] = f'set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "{summary}")'
    for path, line in lines.items():
        expect(line in path.read_text(encoding="utf-8").splitlines(), f"{path} lacks {line!r}")


CASES = [
    ("the help, the manual page, the package and the chart have one description", descriptions_agree),
    ("a log is JSON where that was asked for, and rotates", a_log_is_json_and_rotates),
    ("a file of settings is checked before it is used", a_file_is_checked_before_it_is_used),
    ("a node tells its settings, and names to shells; who drops is asked", a_node_tells_its_settings_and_names),
    ("the password of who is named is asked for at a terminal", a_password_is_asked_for),
    ("failures are JSON where that was asked for", failures_are_json_where_that_was_asked),
]
