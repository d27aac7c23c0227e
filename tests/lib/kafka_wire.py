"""A raw client of the Kafka protocol, for requests that no library would send. It follows the
declarations in src/wire/kafka/messages, which tests/kafka/compat compares with Kafka's schemas.

    with Connection("127.0.0.1", 9092) as c:
        reply = c.call("Metadata", 12, topics=[{"name": "events"}])
        reply.topics[0].error_code == Error.NONE

Fields that are left out have their defaults; those that may be null are None.
"""
import collections
import enum
import gzip
import io
import re
import socket
import struct
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace

from lib.cluster import ROOT
from lib.report import WATCHDOG

MESSAGES = Path(ROOT, "src/wire/kafka/messages")
NUMBERS = {"BOOL": "?", "INT8": "b", "INT16": "h", "INT32": "i", "INT64": "q", "FLOAT64": "d"}
CONSTANTS = {"true": 1, "INT16_MAX": 2**15 - 1, "INT32_MIN": -2**31, "INT32_MAX": 2**31 - 1,
             "INT64_MAX": 2**63 - 1}
FOREVER = CONSTANTS["INT16_MAX"]


@dataclass
class Field:
    name: str
    kind: str  # of an array: that of its elements
    struct: str | None
    array: bool
    since: int
    until: int
    nullable_since: int
    tag: int | None
    default: int


def number(text):
    return CONSTANTS[text] if text in CONSTANTS else int(text)


def read_field(kind, arguments):
    words = arguments.split(", ")
    of = words.pop(0) if kind in ("ARRAY", "NESTED", "POINTER") else None
    options = {name: number(value) for name, value in re.findall(r"(\w+)\(([-\w]+)\)", arguments)}
    nullable = "NULLABLE" in words or kind == "POINTER"
    return Field(words[0], "NESTED" if kind == "ARRAY" else kind.removesuffix("_ARRAY"), of,
                 kind.endswith("ARRAY"), options.get("SINCE", 0), options.get("UNTIL", FOREVER),
                 0 if nullable else options.get("NULLABLE_SINCE", FOREVER), options.get("TAG"),
                 options.get("DEFAULT", 0))


def find_all(pattern, *files):
    text = "".join((MESSAGES / f"{name}.def").read_text() for name in files)
    return re.findall(pattern, text, re.MULTILINE | re.DOTALL)


STRUCTS = {name: [read_field(*line) for line in re.findall(r"(\w+)\((.*)\)", body)]
           for name, body in find_all(r"^STRUCT\((\w+)\)(.*?)^END", "data", "groups",
                                      "transactions", "share", "admin", "security")}
Api = collections.namedtuple("Api", "prefix key min max flexible_since")
APIS = {name: Api(prefix, *map(number, (key, *versions))) for key, prefix, name, *versions in
        find_all(r'^API\((\d+), \w+, (\w+),\s+"(\w+)",\s+(\w+), (\w+), (\w+)\)', "apis")}
Error = enum.IntEnum("Error", {name: int(code) for code, name in
                               find_all(r"^ERROR\((-?\d+), (\w+)\)", "errors")})


class Closed(ConnectionError):
    """The server closed the connection."""


def uvarint(value):
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + uvarint(value >> 7)


def varint(value):
    return uvarint(value << 1 ^ value >> 63)


def as_bytes(value):
    return value.encode() if isinstance(value, str) else value


class Reader(io.BytesIO):
    def take(self, count):
        data = self.read(count)
        if len(data) != count:
            raise ValueError("the message is truncated")
        return data

    def number(self, code):
        return struct.unpack(f">{code}", self.take(struct.calcsize(f">{code}")))[0]

    def uvarint(self):
        byte = self.number("B")
        return byte if byte < 128 else byte & 127 | self.uvarint() << 7

    def varint(self):
        value = self.uvarint()
        return value >> 1 ^ -(value & 1)

    def nullable(self):
        length = self.varint()
        return None if length < 0 else self.take(length)


class Codec:
    """Encodes dicts, and decodes namespaces, of one version."""

    def __init__(self, version, flexible=False):
        self.version, self.flexible = version, flexible

    def fields(self, name):
        return [f for f in STRUCTS[name] if f.since <= self.version <= f.until]

    def length(self, count, code):
        return uvarint(count + 1) if self.flexible else struct.pack(f">{code}", count)

    def encode_value(self, f, value, nullable=False):
        if f.kind in NUMBERS:
            return struct.pack(f">{NUMBERS[f.kind]}", f.default if value is None else value)
        if f.kind == "UUID":
            return value or bytes(16)
        if f.kind == "POINTER":
            return b"\xff" if value is None else b"\1" + self.encode(f.struct, value)
        if f.kind == "NESTED":
            return self.encode(f.struct, value or {})
        data = as_bytes(value) or b""
        count = -1 if value is None and nullable else len(data)
        return self.length(count, "h" if f.kind == "STRING" else "i") + data

    def encode_field(self, f, value):
        nullable = self.version >= f.nullable_since
        if not f.array:
            return self.encode_value(f, value, nullable)
        count = -1 if value is None and nullable else len(value or [])
        return self.length(count, "i") + b"".join(self.encode_value(f, v) for v in value or [])

    def encode(self, name, values):
        values = values if isinstance(values, dict) else vars(values)
        if unknown := set(values) - {f.name for f in STRUCTS[name]}:
            raise KeyError(f"{name} has no {unknown}")
        data, tagged = b"", []
        for f in self.fields(name):
            if f.tag is None:
                data += self.encode_field(f, values.get(f.name))
            elif values.get(f.name) is not None:
                field = self.encode_field(f, values[f.name])
                tagged.append(uvarint(f.tag) + uvarint(len(field)) + field)
        return data + uvarint(len(tagged)) + b"".join(tagged) if self.flexible else data

    def decode_length(self, r, code):
        return r.uvarint() - 1 if self.flexible else r.number(code)

    def decode_value(self, f, r):
        if f.kind in NUMBERS:
            return r.number(NUMBERS[f.kind])
        if f.kind == "UUID":
            return r.take(16)
        if f.struct:
            return None if f.kind == "POINTER" and r.number("b") < 0 else self.decode(f.struct, r)
        count = self.decode_length(r, "h" if f.kind == "STRING" else "i")
        if count < 0:
            return None
        return r.take(count).decode(errors="replace") if f.kind == "STRING" else r.take(count)

    def decode_field(self, f, r):
        if not f.array:
            return self.decode_value(f, r)
        count = self.decode_length(r, "i")
        return None if count < 0 else [self.decode_value(f, r) for _ in range(count)]

    def decode(self, name, r):
        values = {f.name: f.default if f.kind in NUMBERS and not f.array else None
                  for f in STRUCTS[name]}
        fields = self.fields(name)
        values |= {f.name: self.decode_field(f, r) for f in fields if f.tag is None}
        for _ in range(r.uvarint() if self.flexible else 0):
            tag, data = r.uvarint(), r.take(r.uvarint())
            values |= {f.name: self.decode_field(f, Reader(data)) for f in fields if f.tag == tag}
        return SimpleNamespace(**values)


def encode_embedded(name, version=0, /, **fields):
    """A consumer_protocol_subscription or a consumer_protocol_assignment."""
    return struct.pack(">h", version) + Codec(version).encode(name, fields)


def decode_embedded(name, data):
    r = Reader(data)
    return Codec(r.number("h")).decode(name, r)


def request_frame(api, version, fields, correlation_id=1, client_id="test"):
    """A request without its size prefix."""
    flexible = version >= APIS[api].flexible_since
    name = client_id.encode()
    header = struct.pack(">hhih", APIS[api].key, version, correlation_id, len(name)) + name
    return (header + b"\0" * flexible
            + Codec(version, flexible).encode(f"{APIS[api].prefix}_request", fields))


class Connection:
    """call() is send() and receive(). Several requests may be sent before the first is received."""

    def __init__(self, host, port, tls=None, client_id="test", timeout=WATCHDOG):
        self.socket = socket.create_connection((host, port), timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.client_id, self.sent, self.pending = client_id, 0, collections.deque()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.socket.close()

    def send_frame(self, frame):
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)

    def read(self, count):
        data = bytearray()
        while len(data) < count:
            try:
                piece = self.socket.recv(count - len(data))
            except ConnectionResetError:
                piece = b""
            if not piece:
                raise Closed("the server closed the connection")
            data += piece
        return bytes(data)

    def receive_frame(self):
        return self.read(struct.unpack(">i", self.read(4))[0])

    def send(self, api, version, /, **fields):
        self.sent += 1
        self.send_frame(request_frame(api, version, fields, self.sent, self.client_id))
        if api != "Produce" or fields.get("acks"):
            self.pending.append((api, version, self.sent))

    def receive(self):
        api, version, correlation_id = self.pending.popleft()
        flexible = version >= APIS[api].flexible_since
        r = Reader(self.receive_frame())
        if (got := r.number("i")) != correlation_id:
            raise ValueError(f"the response to {api} has id {got}, not {correlation_id}")
        if flexible and api != "ApiVersions":
            r.uvarint()
        response = Codec(version, flexible).decode(f"{APIS[api].prefix}_response", r)
        if rest := r.read():
            raise ValueError(f"{len(rest)} bytes follow the response to {api}")
        return response

    def call(self, api, version, /, **fields):
        self.send(api, version, **fields)
        return self.receive()


# ---- record batches ----

BATCH_HEADER = struct.Struct(">qiibIhiqqqhii")
Batch = collections.namedtuple(
    "Batch", "base_offset length leader_epoch magic crc attributes last_offset_delta base_timestamp"
    " max_timestamp producer_id producer_epoch base_sequence count payload")
Record = collections.namedtuple("Record", "offset timestamp key value headers")
GZIP, LOG_APPEND_TIME, TRANSACTIONAL, CONTROL = 1, 8, 16, 32  # attributes


def crc_of_byte(crc):
    for _ in range(8):
        crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc


CRC_TABLE = [crc_of_byte(byte) for byte in range(256)]


def crc32c(data):
    """Takes a second for each 10 MB: build a large batch once, and send it often."""
    crc = 0xFFFFFFFF
    for byte in data:
        crc = CRC_TABLE[(crc ^ byte) & 255] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def batch(records, timestamp, producer_id=-1, epoch=-1, sequence=-1, attributes=0):
    """Each record is a value, (key, value), (key, value, timestamp), or that and a dict of headers.
    None is null."""
    def nullable(data):
        return varint(-1) if data is None else varint(len(as_bytes(data))) + as_bytes(data)

    def filled(key, value, at=timestamp, headers=None):
        pairs = [nullable(name) + nullable(text) for name, text in (headers or {}).items()]
        return at, nullable(key) + nullable(value) + varint(len(pairs)) + b"".join(pairs)

    rows = [filled(*r) if isinstance(r, tuple) else filled(None, r) for r in records]
    bodies = [b"\0" + varint(at - timestamp) + varint(i) + rest
              for i, (at, rest) in enumerate(rows)]
    payload = b"".join(varint(len(body)) + body for body in bodies)
    checked = struct.pack(">hiqqqhii", attributes, len(rows) - 1, timestamp,
                          max((at for at, _ in rows), default=timestamp), producer_id, epoch,
                          sequence, len(rows))
    checked += gzip.compress(payload) if attributes & 7 == GZIP else payload
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked


def batches(data):
    """The whole batches in the records of a Fetch response."""
    at = 0
    while len(data or b"") - at >= BATCH_HEADER.size:
        header = BATCH_HEADER.unpack_from(data, at)
        start, at = at + BATCH_HEADER.size, at + 12 + header[1]
        if at <= len(data):
            yield Batch(*header, data[start:at])


def records(data):
    """The records of batches that are not compressed, or by gzip."""
    found = []
    for b in batches(data):
        r = Reader(gzip.decompress(b.payload) if b.attributes & 7 else b.payload)
        for _ in range(b.count):
            body = Reader(r.take(r.varint())[1:])
            timestamp, offset = b.base_timestamp + body.varint(), b.base_offset + body.varint()
            found.append(Record(
                offset, b.max_timestamp if b.attributes & LOG_APPEND_TIME else timestamp,
                body.nullable(), body.nullable(),
                [(body.nullable(), body.nullable()) for _ in range(body.varint())]))
    return found
