"""A cluster with TLS, encryption and users, whose clients log in on all four protocols."""

import contextlib
import http.client
import json
import os
import urllib.parse

from lib import remedies
from lib.cluster import ADMIN, LONG_REQUEST_TIMEOUT, run_limited
from lib.etcd import b64
from lib.protocols import exchange
from lib.recipes import DATACENTRE
from lib.report import WATCHDOG, Failed, expect
from lib.resp import RespError
from lib.topics import master_key


class SecuredSite(remedies.Site):
    """`remote` is the source of links. It also stands in as an origin and a trigger's service."""

    token = None  # of etcd

    def __init__(self, directory, nodes, remote):
        os.makedirs(directory)
        master, self.remote = master_key(directory), remote
        self.key_flags = [*master, "--keys", f"{directory}/backup.keys"]
        flags = [*LONG_REQUEST_TIMEOUT, *master, "--datacentre", DATACENTRE, "--memory", "256MB"]
        flags += ["--link-to", remote.redis_address, "--origin-http", remote.s3_address]
        flags += ["--saga-http", remote.s3_address]
        super().__init__(directory, nodes, flags, tls=True)
        self.brokers = {}  # connections by node, because TLS handshakes would take half of the time
        for name in "QUORATE_USER", "QUORATE_PASSWORD":  # of an earlier cluster
            os.environ.pop(name, None)

    def kill_all(self):
        while self.brokers:
            self.brokers.popitem()[1].close()
        super().kill_all()

    def call(self, api, version, /, at=None, **fields):
        connection = self.brokers.pop(at, None) or self.connect(at)
        reply = connection.call(api, version, **fields)
        self.brokers[at] = connection
        return reply

    def secure(self):
        self.add_admin()
        self.quorate("user", "set", "default", "off")
        made = json.loads(self.quorate("user", "key", "create", ADMIN[0], "--json"))
        self.key = made["id"], made["secret"]

    def log_in_as_at(self, source):
        os.environ.update(QUORATE_USER=ADMIN[0], QUORATE_PASSWORD=ADMIN[1])
        self.login, self.key = source.login, source.key

    def restore(self, *words):
        """Fails also if the command leaves out a library, a script or a definition."""
        at = ["--node", f"127.0.0.1:{self.node(1).admin_port}", *self.command_flags]
        done = run_limited([self.binary, "restore", *map(str, words), *at], 5 * WATCHDOG)
        expect(not done.returncode and " is not restored" not in done.stderr, done.stderr)

    def accepts(self, path, parameters):
        """A POST to the admin API. Only a refusal returns False."""
        port, body = self.node(1).admin_port, urllib.parse.urlencode(parameters)
        login = {"Authorization": f"Basic {b64(':'.join(ADMIN))}"}
        connection = http.client.HTTPSConnection("127.0.0.1", port, context=self.tls)
        with contextlib.closing(connection):
            reply = exchange(connection, "POST", path, body, login)
        expect(reply.status in (200, 400, 409), f"{path} {body}: {reply.body}")
        return reply.status == 200

    @contextlib.contextmanager
    def selected(self, keyspace):
        with self.node(1).client() as client:
            client.must("AUTH", *ADMIN)
            client.must("SELECT", keyspace)
            yield client

    def send(self, keyspace, *commands, may_fail=False):
        """A command is a text or a tuple of words. Returns the last reply."""
        with self.selected(keyspace) as client:
            for command in commands:
                reply = client.call(*(command.split() if isinstance(command, str) else command))
                expect(may_fail or not isinstance(reply, RespError), f"{command}: {reply}")
        return reply

    def etcd(self, rpc, /, **fields):
        if self.token:
            with contextlib.suppress(Failed):  # a change of users ends the token
                return super().etcd(rpc, token=self.token, **fields)
        self.token = super().etcd("auth/authenticate", name=ADMIN[0], password=ADMIN[1])["token"]
        return super().etcd(rpc, token=self.token, **fields)

    def s3_reply(self, method, target):
        with contextlib.closing(self.s3_connection()) as connection:
            return self.try_s3(connection, method, target)

    def keyspaces(self, *models):
        """By label. Without models: all but `core` and the coordinator."""
        listed = self.ask("/v1/keyspaces?kafka=1")["keyspaces"]
        wanted = models or ("redis", "etcd", "bucket", "topic")
        return {k["name"]: k for k in listed if k.get("model") in wanted}
