"""A proxy that makes a Redis look like one with the search module of Redis Stack 7.4.

The proxy answers FT._LIST, FT.INFO and FT.SYNDUMP, and adds the module's records to the snapshot.
Like that version, it has no FT.ALIASLIST."""
import contextlib
import socket
import socketserver
import struct
import threading

from lib.resp import Parser, encode

LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
HEADER_BYTES = 9


def module_record(module, *strings):
    """The record that a module writes before the keys. Each string has less than 63 bytes."""
    number = sum(LETTERS.index(letter) << (58 - 6 * at) for at, letter in enumerate(module))
    parts = b"".join(b"\5%c%s\0" % (len(text) + 1, text.encode()) for text in strings)
    return b"\xf7\x81" + struct.pack(">Q", number) + b"\2\1\2\0" + parts + b"\0"


def with_records(dump, records):
    """A checksum of zero is not checked."""
    return dump[:HEADER_BYTES] + records + dump[HEADER_BYTES:-8] + bytes(8)


def reply_of(value):
    if isinstance(value, list):
        return b"*%d\r\n" % len(value) + b"".join(map(reply_of, value))
    return b"+%s\r\n" % value.encode()


def values_from(source):
    """Each RESP value that arrives on a socket, with its bytes."""
    parser, raw = Parser(), b""
    while byte := source.read(1):
        raw += byte
        parser.feed(byte)
        if byte == b"\n" and (value := parser.take()) is not Parser.INCOMPLETE:
            yield value, raw
            raw = b""


def forward(source, sink):
    with contextlib.suppress(OSError, ValueError):
        while data := source.read1():
            sink.sendall(data)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_RDWR)


class Connection(socketserver.StreamRequestHandler):
    def handle(self):
        with (contextlib.suppress(OSError),
              socket.create_connection(("127.0.0.1", self.server.redis_port)) as redis,
              redis.makefile("rb") as answers):
            replies = values_from(answers)
            for words, _ in values_from(self.rfile):
                name = words[0].decode().upper()
                if name.startswith("FT."):
                    self.wfile.write(self.server.answer(name, *(w.decode() for w in words[1:])))
                    continue
                is_eof_capability = name == "REPLCONF" and b"eof" in words
                redis.sendall(encode(*(["REPLCONF", "capa", "psync2"] if is_eof_capability
                                       else words)))
                if name == "PSYNC":
                    self.replicate(redis, answers)
                    return
                self.wfile.write(next(replies, (None, b""))[1])

    def replicate(self, redis, answers):
        while (line := answers.readline()) and not line.startswith(b"$"):
            self.wfile.write(line)
        dump = with_records(answers.read(int(line[1:])), self.server.records())
        self.wfile.write(b"$%d\r\n%s" % (len(dump), dump))
        threading.Thread(target=forward, args=(self.rfile, redis), daemon=True).start()
        forward(answers, self.connection)


class SearchModule(socketserver.ThreadingTCPServer):
    """`indexes` has the attributes of each index, and `aliases` the index of each alias."""
    daemon_threads, block_on_close = True, False

    def __init__(self, redis_port, indexes, aliases):
        super().__init__(("127.0.0.1", 0), Connection)
        self.redis_port, self.indexes, self.aliases = redis_port, indexes, aliases
        self.synonyms = {}
        self.url = f"redis://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def records(self):
        return (module_record("ft_index0", *self.indexes, "doc:", *self.aliases)
                + module_record("scdtype00"))

    def answer(self, command, name=None):
        index = self.aliases.get(name, name)
        if command == "FT._LIST":
            return reply_of(list(self.indexes))
        if command not in ("FT.INFO", "FT.SYNDUMP"):
            return b"-ERR unknown command\r\n"
        if index not in self.indexes:
            return b"-Unknown index name\r\n"
        if command == "FT.SYNDUMP":
            return reply_of(self.synonyms.get(index, []))
        rule = ["key_type", "HASH", "prefixes", ["doc:"], "default_score", "1"]
        return reply_of(["index_name", index, "index_options", [], "index_definition", rule,
                         "attributes", self.indexes[index]])
