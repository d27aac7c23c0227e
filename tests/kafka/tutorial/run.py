#!/usr/bin/env python3
"""Run the shell examples of the pages that need a Kafka listener, in the notation of
tests/operations/guides/run.py. Ports 9092 to 9094 are replaced by free ones."""
import os
import re
import shutil
import sys
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from operations.guides.run import Shell, run_page
from lib.cluster import EXTRA_PORT
from lib.report import WATCHDOG, Skip, run_cases

KAFKA_PORT = 9092
PAGES = ("docs/kafka.md", "docs/reference/patterns/kafka.md", "docs/how-to/outbox.md",
         "examples/outbox/README.md")


class KafkaShell(Shell):
    def start_demo(self):
        # kcat waits 5 s for metadata by default, which a slow machine can exceed.
        self.run(f'kcat() {{ command kcat -m {WATCHDOG} "$@"; }}')
        super().start_demo()

    def localize(self, text):
        return super().localize(re.sub(
            r"(?<=:)909[2-4]\b", lambda port: str(int(port[0]) - KAFKA_PORT + EXTRA_PORT), text))


def examples(page, directory):
    if not shutil.which("kcat"):
        raise Skip("there is no kcat")
    os.environ["QUORATE_KAFKA_PORT"] = str(EXTRA_PORT)
    os.environ["QUORATE_CHECKPOINT_EVERY"] = "2s"  # compaction waits for a checkpoint
    run_page(page, Path(directory, page.parent.name), KafkaShell)


if __name__ == "__main__":
    run_cases("kafka-tutorial", [(page, partial(examples, Path(page))) for page in PAGES])
