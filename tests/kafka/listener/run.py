#!/usr/bin/env python3
"""The Kafka listener, through raw connections: framing, order, limits, Metadata, and random
requests to every API. Words on the command line select cases."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
import connections
import discovery
import named
import random_requests

from lib.report import run_cases

if __name__ == "__main__":
    run_cases("kafka-listener",
              [*connections.CASES, *discovery.CASES, *named.CASES, *random_requests.CASES])
