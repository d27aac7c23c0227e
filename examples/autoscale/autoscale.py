#!/usr/bin/env python3
"""Keeps a cluster at the number of nodes that `quorate forecast` recommends.

Each step reads the state from the cluster and changes one node, so the script may be restarted.
"""
import argparse
import json
import shlex
import subprocess
import sys
import time


class Refused(Exception):
    """A command has failed. The next step tries again."""


class Autoscaler:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.starting: subprocess.Popen[bytes] | None = None
        self.newest_before_start = 0

    def quorate(self, *words: str) -> str:
        command = [self.options.quorate, *words, *shlex.split(self.options.flags)]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode:
            raise Refused((done.stderr or done.stdout).strip())
        return done.stdout

    def change(self, verb: str, node: int) -> None:
        self.quorate("node", verb, str(node))
        print(f"{verb} node {node}", flush=True)

    def is_starting(self, newest: int) -> bool:
        """The start command may run the node itself, or return once it has ordered a machine."""
        if self.starting and newest > self.newest_before_start:
            self.starting = None
        if self.starting and self.starting.poll():
            sys.exit(f"the start command failed with status {self.starting.returncode}")
        return self.starting is not None

    def step(self) -> None:
        advice = json.loads(self.quorate("forecast", "--json")).get("cluster")
        nodes = json.loads(self.quorate("node", "list", "--json"))["nodes"]
        states = {node["id"]: node["state"] for node in nodes}
        newest = max(states)
        if not advice or self.is_starting(newest) or "joining" in states.values():
            return
        wanted = min(max(advice["recommended-nodes"], self.options.min), self.options.max)
        leaving = [node for node, state in states.items() if state in ("draining", "drained")]
        staying = len(states) - len(leaving)
        if advice["nodes"] != staying:
            return  # the recommendation is older than the last change

        if leaving and wanted > staying:
            self.change("undrain", leaving[0])
        elif leaving:
            if states[leaving[0]] == "drained":
                self.change("remove", leaving[0])  # the node's process exits
        elif wanted > staying:
            print(f"add a node: {advice['reason']}", flush=True)
            self.newest_before_start = newest
            self.starting = subprocess.Popen([*self.options.start, str(staying + 1)])
        elif wanted < staying and advice["state"] == "ok":
            self.change("drain", newest)  # the older nodes have the longer history


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--min", type=int, default=3, help="the fewest nodes")
    parser.add_argument("--max", type=int, default=5, help="the most nodes")
    parser.add_argument("--every", type=float, default=10, help="seconds between steps")
    parser.add_argument("--quorate", default="quorate", help="the program")
    parser.add_argument("--flags", default="", help="for each command, like --flags='--node H:P'")
    parser.add_argument("start", nargs="+",
                        help="the command that starts a node; it gets the new number of nodes")
    options = parser.parse_args()
    if not 1 <= options.min <= options.max:
        parser.error("--min must be from 1 to --max")
    autoscaler = Autoscaler(options)
    while True:
        try:
            autoscaler.step()
        except Refused as refusal:
            print(refusal, file=sys.stderr, flush=True)
        time.sleep(options.every)


if __name__ == "__main__":
    main()
