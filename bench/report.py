"""The command line and the output of a benchmark that writes one section of the manual."""
import argparse
import os
from collections.abc import Callable
from typing import TypeVar

import docs

Rows = TypeVar("Rows")


def parse_options(description: str | None, seconds: int | None = None) -> argparse.Namespace:
    """`seconds` is the default length of one measurement. None: a measurement ends by itself."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--rounds", type=int, default=3)
    if seconds:
        parser.add_argument("--seconds", type=int, default=seconds, help="of one measurement")
    parser.add_argument("--docs", action="store_true", help="also update the manual")
    return parser.parse_args()


def run(name: str, options: argparse.Namespace, measure: Callable[[argparse.Namespace], Rows],
        section: Callable[[Rows, str, argparse.Namespace], str]) -> None:
    """`section` makes the text from the rows, the description of the machine, and the options."""
    machine = docs.machine()
    rows = measure(options)
    path = docs.save(name, {"machine": machine, "options": vars(options), "rows": rows})
    body = section(rows, machine, options)
    print(body, f"written to {os.path.relpath(path)}", sep="\n\n")
    if options.docs:
        docs.write_section(name, body, {})
