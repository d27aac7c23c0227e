"""Sends each request to Quorate and to Kafka, and compares all fields of the two responses."""
import collections
import contextlib
import re
from types import SimpleNamespace

from lib import kafka_wire
from lib.kafka_wire import Error
from lib.report import wait_until

# Texts, times, and names that each server chooses for itself.
NOT_COMPARED = {"error_message", "batch_index_error_message", "documentation", "topic_id",
                "throttle_time_ms", "leader_epoch", "client_host"}
# An element of an array is found by the first of these that it has. Their order is free.
KEYS = ("partition_index", "index", "producer_id", "group_id", "member_id", "name", "topic",
        "resource_name", "topic_id", "batch_index")

FENCED = {Error.ILLEGAL_GENERATION, Error.UNKNOWN_MEMBER_ID, Error.REBALANCE_IN_PROGRESS,
          Error.GROUP_ID_NOT_FOUND}
# The differences that docs/design/kafka*.md list: the API and field, Quorate's value, and
# the error codes or group states of Kafka's response with which it occurs.
DOCUMENTED = [
    (r"Produce.*log_append_time_ms", -1, {Error.NONE}),
    (r"Produce.*log_start_offset", -1, {Error.INVALID_RECORD, Error.INVALID_TIMESTAMP,
                                        Error.MESSAGE_TOO_LARGE, Error.CORRUPT_MESSAGE}),
    (r"OffsetCommit.*error_code", Error.OFFSET_METADATA_TOO_LARGE, FENCED),
    (r"DescribeGroups.*member_assignment", b"", {"PreparingRebalance", "CompletingRebalance"}),
]


class Alias:
    """A value of a request that differs between the servers, such as a member id."""

    def __init__(self, name, values):
        self.name, self.values = name, values

    def __repr__(self):
        return self.name


def resolved(value, side):
    if isinstance(value, Alias):
        return value.values[side]
    if isinstance(value, dict):
        return {name: resolved(v, side) for name, v in value.items()}
    return [resolved(v, side) for v in value] if isinstance(value, list) else value


def shortened(fields):
    return re.sub(r"(.)\1{20,}", lambda run: f"{run[1]}*{len(run[0])}", str(fields))


def is_documented(field, ours, their_response):
    outcomes = {v for path, v in their_response.items() if path.endswith(("error_code", "_state"))}
    return any(re.fullmatch(pattern, field) and ours == value and outcomes & when
               for pattern, value, when in DOCUMENTED)


class Lockstep:
    def __init__(self, quorate, kafka):
        self.servers = quorate, kafka
        self.stack = contextlib.ExitStack()
        self.connections = self.connect()
        self.aliases = {}, {}
        self.differences = {}  # the first of each API, field and error
        self.outcomes = collections.Counter()  # (API, error code), of Kafka
        self.requests = 0

    def connect(self):
        return [self.stack.enter_context(server.connect()) for server in self.servers]

    def alias(self, kind, values):
        made = Alias(f"{kind}-{len(self.aliases[0])}", values)
        for known, value in zip(self.aliases, values, strict=True):
            known[value] = made.name
        return made

    def plain(self, name, value, side):
        if name == "records":  # Kafka may end with part of a batch, which clients discard
            return [b._replace(leader_epoch=0, crc=0, producer_id=self.plain(
                "producer_id", b.producer_id, side)) for b in kafka_wire.batches(value)]
        is_id = name in ("producer_id", "member_id", "leader", "topic_id")
        return self.aliases[side].get(value, value) if is_id else value

    def flatten(self, struct, side, path=""):
        """{".topics[t].partitions[0].offset": 7, ...}"""
        found = {}
        for name, value in vars(struct).items():
            if isinstance(value, SimpleNamespace):
                found |= self.flatten(value, side, f"{path}.{name}")
            elif isinstance(value, list):
                for element in value:
                    key = next(self.plain(k, getattr(element, k), side) for k in KEYS
                               if getattr(element, k, None) is not None)
                    found |= self.flatten(element, side, f"{path}.{name}[{key}]")
            elif name not in NOT_COMPARED and (value is not None or name == "records"):
                found[f"{path}.{name}"] = self.plain(name, value, side)
        return found

    def unequal(self, api, responses):
        ours, theirs = (self.flatten(r, side) for side, r in enumerate(responses))
        found = [(api + path, ours.get(path), theirs.get(path))
                 for path in ours | theirs if ours.get(path) != theirs.get(path)]
        return [(field, a, b) for field, a, b in found if not is_documented(field, a, theirs)]

    def send(self, connections, api, version, fields):
        for side, c in enumerate(connections):
            c.send(api, version, **resolved(fields, side))

    def exchange(self, api, version, /, **fields):
        """Both responses, not compared."""
        self.send(self.connections, api, version, fields)
        return [c.receive() for c in self.connections]

    def compare(self, api, version, fields, responses):
        """Returns Kafka's response."""
        self.requests += 1
        self.outcomes.update((api, code) for path, code in self.flatten(responses[1], 1).items()
                             if path.endswith(".error_code"))
        for field, ours, theirs in self.unequal(api, responses):
            kind = re.sub(r"\[.*?\]", "", field), field.endswith("error_code") and (ours, theirs)
            self.differences.setdefault(kind, (
                f"request {self.requests}: {field} is {ours!r:.200}, and Kafka's {theirs!r:.200}, "
                f"for version {version} of {shortened(fields):.500}"))
        return responses[1]

    def call(self, api, version, /, **fields):
        return self.compare(api, version, fields, self.exchange(api, version, **fields))

    def wait_for(self, is_ready, api, version, /, **fields):
        """Repeats a read until both responses are ready. Kafka applies changes asynchronously."""
        wait_until(lambda: all(map(is_ready, self.exchange(api, version, **fields))),
                   f"both servers give the expected response to {api} {fields}")
