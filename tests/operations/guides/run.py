#!/usr/bin/env python3
r"""Run the shell examples of the tutorial, the how-to guides and docs/reference/consistency.md.

usage: tests/operations/guides/run.py [WORD...]     only the pages whose path contains a WORD

Each page gets a fresh `quorate demo` of three nodes, and one bash that runs its examples in order.
Variables, functions and background jobs therefore last until the end of the page.

Notation, inside a block fenced as `sh`:

    $ COMMAND       A command. It continues on the next line after a trailing backslash, and up to
                    the closing word of a here-document (<<EOF).
    other lines     All that the command prints, on stdout and stderr. The exit status is ignored.
    ...             In output: any text, line breaks included.

A page fails if it has a shell block that is not run: an `sh` block that does not start with `$ `,
a block of another shell language, a `$ ` prompt in any other block, or a command in a block with
no language.

The examples see what a reader sees beside `make run`:

* The working directory has `data/` (the demo's), `build/quorate`, and links to the folders of the
  repository. It belongs to the page, as does every path that starts with /tmp/.
* Ports 6379, 7379, 8379 and 9379, the six after each, and those of `quorate demo --port-offset 100`
  are replaced by free ones, in commands and in expected output.
* The demo serves all four protocols. Ports 2379 and 9092 and the six after each are replaced too.
* `quorate` and `redis-cli` go to node 1 unless --node or -p says otherwise. `redis-cli` prints as
  at a terminal, and takes several commands from a pipe or a here-document.
* Requests time out after 60 s, so a slow machine fails nothing. An example that mentions NOQUORUM
  or STALE gets a deadline of 500 ms; its `redis-cli` may have the options -p and -n only.
"""
import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import threading
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from lib import cluster  # noqa: E402
from lib.report import WATCHDOG, Failed, Skip, expect, in_own_directory, run_cases, wait_until  # noqa: E402

ROOT = Path(cluster.ROOT)
RUN_BY_OTHER_SUITES = {"install.md", "secure.md", "migrate.md", "migrate-etcd.md", "kubeadm.md",
                       "migrate-kafka.md", "outbox.md", "encrypted-counters.md", "secret-sums.md",
                       "migrate-s3.md", "containers.md", "set-up-by-hand.md"}
OTHER_SHELLS = {"bash", "shell", "console", "zsh", "shell-session"}
LINKED_FOLDERS = ("bench", "docs", "examples", "share", "src", "tests", "tools")

SECOND_CLUSTER = 100  # its --port-offset
ETCD_PORT, KAFKA_PORT = cluster.EXTRA_PORT + 10, cluster.EXTRA_PORT + 20  # before the offset
MOVED_PORTS = {str(printed + node): str(moved + node)
               for printed, moved in ((2379, ETCD_PORT), (9092, KAFKA_PORT)) for node in range(7)}
PORTS = [base + shift
         for base in (cluster.REDIS_PORT, cluster.PEER_PORT, cluster.ADMIN_PORT, cluster.EXTRA_PORT,
                      ETCD_PORT, KAFKA_PORT)
         for shift in (*range(-1, 7), *range(SECOND_CLUSTER, SECOND_CLUSTER + 3))]  # -1: 8378 + ID
PORT = re.compile(r"\b(" + "|".join(map(str, PORTS)) + r")\b")
NODE_SETTINGS = {"QUORATE_MEMORY": "128MB", "QUORATE_REQUEST_TIMEOUT": "60s"}
REFUSAL_MS = 500
END = "-- end of example --"

QUORATE = """#!/bin/bash
case "$* " in
start\\ * | demo\\ * | sim\\ * | wal\\ * | cert\\ * | audit\\ * | verify\\ * | bench\\ *) ;;
config\\ check\\ * | config\\ example\\ * | secret\\ new\\ * | secret\\ token\\ *) ;;
help\\ * | *--node\\ *) ;;
*) set -- "$@" --node 127.0.0.1:{admin_port} ;;
esac
exec {program} "$@"
"""
# The last sed drops the time that redis-cli prints after a slow reply.
REDIS_CLI = r"""#!/bin/bash
cli=({program} --no-raw -p {redis_port})
if [ -z "$DEADLINE" ]; then
    "${{cli[@]}}" "$@"
else
    while [[ $1 == -[pn] ]]; do cli+=("$1" "$2"); shift 2; done
    {{ echo "CLIENT DEADLINE $DEADLINE"; if [ $# -gt 0 ]; then echo "$@"; else cat; fi; }} |
        "${{cli[@]}}" | sed 1d
fi | sed -u '/^([0-9.]*s)$/d'
"""


@dataclass
class Example:
    line: int
    command: str
    output: list[str] = field(default_factory=list)


def fenced_blocks(text):
    """(number of the first line inside, language, lines) of each block, without its indentation."""
    for block in re.finditer(r"^( *)```(\S*).*\n((?:.*\n)*?) *```$", text, re.MULTILINE):
        lines = [line.removeprefix(block[1]) for line in block[3].splitlines()]
        yield text.count("\n", 0, block.start()) + 2, block[2], lines


def is_unfinished(command):
    document = re.search(r"(?<!<)<<-? ?['\"]?(\w+)", command)
    return command.endswith("\\") or bool(document and document[1] not in command.split("\n")[1:])


def parse(text, page):
    found = []
    for first, language, lines in fenced_blocks(text):
        where = f"{page}:{first - 1}"
        if language != "sh":
            starts = ("$ ",) if language else ("$ ", "quorate ", "redis-cli ", "curl ")
            expect(language not in OTHER_SHELLS and not any(x.startswith(starts) for x in lines),
                   f"{where}: the shell block is not run: fence it as sh")
            continue
        expect(lines and lines[0].startswith("$ "),
               f"{where}: the shell block is not run: start each command with `$ `")
        for number, line in enumerate(lines, first):
            if number > first and is_unfinished(found[-1].command):
                found[-1].command += "\n" + line
            elif line.startswith("$ "):
                found.append(Example(number, line[2:]))
            else:
                found[-1].output.append(line)
        expect(not is_unfinished(found[-1].command), f"{where}: the last command does not end")
    return found


def fits(wanted, got):
    return re.fullmatch(".*".join(map(re.escape, wanted.split("..."))), got, re.DOTALL) is not None


class Shell:
    """A bash beside a demo cluster. Leaving the context kills both, and all that they started."""

    def __init__(self, directory):
        self.directory = directory
        self.offset = cluster.free_offset(SECOND_CLUSTER + 3, max(PORTS) + 1 - cluster.EXTRA_PORT)
        self.furnish()
        path = f"{directory}/build{os.pathsep}{os.environ['PATH']}"
        self.process = subprocess.Popen(
            [*cluster.DIE_WITH_PARENT, "bash", "--norc"], cwd=directory, start_new_session=True,
            env=os.environ | NODE_SETTINGS | {"PATH": path}, text=True, errors="replace",
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def furnish(self):
        for name in ("build", "tmp"):
            (self.directory / name).mkdir(parents=True)
        for name in LINKED_FOLDERS:
            (self.directory / name).symlink_to(ROOT / name)
        for name, text, program in (("quorate", QUORATE, cluster.binary()),
                                    ("redis-cli", REDIS_CLI, shutil.which("redis-cli"))):
            script = self.directory / "build" / name
            script.write_text(text.format(program=shlex.join([*cluster.DIE_WITH_PARENT, program]),
                                          admin_port=cluster.ADMIN_PORT + self.offset,
                                          redis_port=cluster.REDIS_PORT + self.offset))
            script.chmod(0o755)

    def start_demo(self):
        # Disowned, so that the first background job of the page is %1.
        self.run("quorate demo --port-offset 0 >demo.log 2>&1 & disown")
        for command, wanted in (("cat demo.log", "\nready\n"), ("quorate status", "no warnings")):
            self.wait_for(command, wanted)

    def wait_for(self, command, wanted):
        wait_until(lambda: wanted in self.run(command),
                   lambda: f"{command} prints {wanted!r}: {self.run(command)}", every=0.1)

    def localize(self, text):
        """Put this page's ports and directory in place of those that the reader has."""
        text = PORT.sub(lambda port: str(int(port[0]) + self.offset), text)
        text = re.sub(r"(?<=--port-offset )\d+", lambda n: str(int(n[0]) + self.offset), text)
        return re.sub(r"(?<![\w/])/tmp/", lambda _: f"{self.directory}/tmp/", text)

    def run(self, command):
        """Return what the command prints."""
        self.process.stdin.write(f"{{ {self.localize(command)}\n}} </dev/null\necho '{END}'\n")
        self.process.stdin.flush()
        printed = ""
        watchdog = threading.Timer(WATCHDOG, self.kill)
        watchdog.start()
        try:
            for line in self.process.stdout:
                printed += line
                if line.endswith(END + "\n"):
                    return printed.removesuffix(END + "\n").removesuffix("\n")
        finally:
            watchdog.cancel()
        raise Failed(f"the shell ended or hung at: {command}\n{printed[-2000:]}")

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()
        self.process.wait()


class AllProtocolsShell(Shell):
    def start_demo(self):
        if not shutil.which("etcdctl") or not shutil.which("kcat"):
            raise Skip("etcdctl and kcat are needed")
        # The demo adds its --port-offset to these ports, so `run` must not add it as well.
        self.process.stdin.write(f"""
            export QUORATE_ETCD_PORT={ETCD_PORT} QUORATE_KAFKA_PORT={KAFKA_PORT}
            export QUORATE_S3_PORT={cluster.EXTRA_PORT}
            export ETCDCTL_COMMAND_TIMEOUT={WATCHDOG}s ETCDCTL_DIAL_TIMEOUT={WATCHDOG}s
            kcat() {{ command kcat -m {WATCHDOG} "$@"; }}
        """)
        super().start_demo()

    def localize(self, text):
        return super().localize(re.sub(r"(?<=:)\d+", lambda n: MOVED_PORTS.get(n[0], n[0]), text))


def examples_of(page):
    return parse((ROOT / page).read_text(encoding="utf-8"), page)


def run_page(page, directory, make_shell=Shell):
    examples = examples_of(page)
    expect(examples, f"{page} has no shell example")
    if not shutil.which("redis-cli") or not shutil.which("curl"):
        raise Skip("redis-cli and curl are needed")
    with make_shell(Path(directory, page.stem)) as shell:
        shell.start_demo()
        for example in examples:
            wanted = "\n".join(example.output)
            is_refused = re.search("NOQUORUM|STALE", example.command + wanted)
            shell.run(f"export DEADLINE={REFUSAL_MS if is_refused else ''}")
            got = shell.run(example.command)
            expect(fits(shell.localize(wanted), got),
                   f"{page}:{example.line}: $ {example.command}\nwanted:\n{wanted}\ngot:\n{got}")


def blocks_that_would_not_run_are_refused(_):
    for block in ("sh\nquorate status", "bash\n$ quorate status", "text\n$ quorate status",
                  "\nquorate status", "sh\n$ cat <<EOF\ntext", "sh\n$ quorate \\"):
        try:
            parse(f"Text.\n```{block}\n```\n", "page.md")
        except Failed as refusal:
            expect(str(refusal).startswith("page.md:2: "), f"the wrong place is named: {refusal}")
        else:
            raise Failed(f"this block is accepted: {block!r}")


def pages():
    guides = sorted(path.relative_to(ROOT) for path in ROOT.glob("docs/how-to/**/*.md"))
    return [Path("docs/first-hour.md"), Path("docs/reference/consistency.md"),
            *(page for page in guides if page.name not in RUN_BY_OTHER_SUITES)]


def case_of(page):
    return str(page), in_own_directory(partial(run_page, page, make_shell=AllProtocolsShell))


if __name__ == "__main__":
    run_cases("guides", [("a shell example that would not run is refused",
                          blocks_that_would_not_run_are_refused),
                         *map(case_of, pages())])
