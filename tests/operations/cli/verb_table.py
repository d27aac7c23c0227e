"""The program's table of verbs, as its help prints it."""
import functools
import re
from dataclasses import dataclass

from lib.cluster import binary, run_limited


@dataclass(frozen=True)
class Verb:
    words: tuple[str, ...]  # ("ks", "create"), or ("status",)
    usage: str  # its arguments; empty for a command with a parser of its own
    is_of_noun: bool


@functools.cache
def help_of(command: str) -> str:
    return str(run_limited([binary(), command, "--help"]).stdout)


@functools.cache
def verbs() -> list[Verb]:
    found = []
    for command in run_limited([binary(), "help", "--names"]).stdout.split():
        asks_node = "the admin address of any node (default" in help_of(command)
        if not asks_node and command not in ("init", "install"):
            found.append(Verb((command,), "", False))
            continue
        usages = help_of(command).partition("\n\n")[0]
        line = rf"quorate {command}(?: ([a-z]+(?:-[a-z]+)*)(?![-\w=]))? ?(.*)"
        for verb, usage in re.findall(line, usages):
            found.append(Verb((command, verb) if verb else (command,),
                              usage.removeprefix("-f FILE"), True))
    return found


def verb_of(words: tuple[str, ...]) -> Verb:
    return max((v for v in verbs() if words[:len(v.words)] == v.words), key=lambda v: len(v.words))
