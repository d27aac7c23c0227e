"""What passes between clients and nodes, and from node to node, as somebody on the way sees it."""
import os
import secrets
import socket
import threading

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.report import WATCHDOG, Skip, expect
from lib.tls import Authority

KEY, FIELD, VALUE = (f"{what}-that-nobody-else-has-{secrets.token_hex(8)}".encode() for what in ("key", "field", "value"))
ANY_PROTOCOL, TCP, SO_RCVBUFFORCE = 3, 6, 33


class Listener:
    """All that passes over the loopback interface to and from these ports, joined for each direction of each connection. It may be far
    behind: a last word of its own tells that it has heard all before."""

    def __init__(self, ports):
        try:
            self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ANY_PROTOCOL))
        except PermissionError as error:
            raise Skip("only root can listen to the network") from error
        self.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 64 << 20)
        self.socket.bind(("lo", 0))
        self.ports, self.heard, self.last_word = set(ports), {}, secrets.token_bytes(16)
        self.thread = threading.Thread(target=self._run, daemon=True)

    def _run(self):
        while True:
            packet, address = self.socket.recvfrom(1 << 17)
            if packet.endswith(self.last_word):
                return
            ip = packet[14:]
            if address[2] == socket.PACKET_OUTGOING or ip[0] >> 4 != 4 or ip[9] != TCP:  # the loopback shows each twice
                continue
            tcp = ip[(ip[0] & 15) * 4:int.from_bytes(ip[2:4], "big")]
            way = int.from_bytes(tcp[:2], "big"), int.from_bytes(tcp[2:4], "big")
            if self.ports & set(way):
                self.heard.setdefault(way, bytearray()).extend(tcp[(tcp[12] >> 4) * 4:])

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as own:
            own.bind(("127.0.0.1", 0))
            own.sendto(self.last_word, own.getsockname())
        self.thread.join(WATCHDOG)
        expect(not self.thread.is_alive(), "what passes is too much to be heard")
        self.socket.close()

    def ports_with(self, marker):
        return sorted({port for way, said in self.heard.items() if marker in said for port in way if port in self.ports})


def write_markers(cluster):
    for node in cluster.nodes:
        with node.client() as c:
            c.must("HSET", KEY, FIELD, VALUE)
            expect(c.call("HGETALL", KEY) == [FIELD, VALUE], "it is not what it was")


def nothing_can_be_overheard(directory):
    for name in "plain", "sealed":
        authority = Authority(os.path.join(directory, f"overheard-{name}", "certs"))
        with Cluster(os.path.join(directory, f"overheard-{name}"), flags=["--memory", "128MB", *LONG_REQUEST_TIMEOUT]) as cluster:
            if name == "sealed":
                cluster.flags = [*cluster.flags, *authority.node_flags()]
                cluster.tls = authority.context()
            clients, peers = [n.redis_port for n in cluster.nodes], [n.peer_port for n in cluster.nodes]
            with Listener([*clients, *peers]) as listener:
                cluster.start()
                cluster.leader()
                write_markers(cluster)
            expect(sum(map(len, listener.heard.values())) > 10_000, "nothing was heard at all")
            for marker in KEY, FIELD, VALUE:
                at = listener.ports_with(marker)
                if name == "plain":
                    expect(set(at) & set(clients) and set(at) & set(peers), f"in plain {marker} is heard at {at} alone")
                else:
                    expect(not at, f"{marker} is heard at {at}")


WIRE = [("nothing of a key, a field or a value can be overheard", nothing_can_be_overheard)]
