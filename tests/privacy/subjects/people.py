"""A cluster with TLS, users, encryption at rest, and a keyspace with subjects."""
import json
import os
import secrets

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster
from lib.patience import administer
from lib.report import Failed, expect, wait_until

PEOPLE = ("partitions=hash:2", "subjects=hashtag")


def equal(got, expected):
    expect(got == expected, f"{got!r:.500} is not {expected!r:.500}")


def says(reply, text):
    expect(text in str(reply), f"{reply!r:.400} lacks {text!r}")


class People(Cluster):
    def __init__(self, directory, nodes=3, encrypts=True):
        super().__init__(directory, nodes, ["--memory", "256MB", *LONG_REQUEST_TIMEOUT], tls=True,
                         users=True)
        self.master, self.keys = self.path("master.key"), self.path("backup.keys")
        with open(os.open(self.master, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
            file.write(secrets.token_hex(32) + "\n")
        for node in self.nodes:
            node.flags += ["--audit-file", node.dir + ".audit"]
            node.flags += ["--master-key-file", self.master] if encrypts else []

    def path(self, name):
        return os.path.join(self.dir, name)

    def begin(self, *settings):
        self.start()
        administer(self, "settings", "clock-bound=0")  # for history on a busy machine
        self.make_keyspace("people", *PEOPLE, f"replicas={len(self.nodes)}", *settings)
        return self.connect()

    def connect(self, keyspace="people", user="admin"):
        client = next(node for node in self.nodes if node.serving()).client()
        wait_until(lambda: client.call("AUTH", user, "password") == "OK", f"{user} logs in")
        wait_until(lambda: client.call("SELECT", keyspace) == "OK", f"the node has {keyspace}")
        return client

    def with_keys(self, *words, keys=None):
        return self.quorate(*words, "--master-key-file", self.master, "--keys", keys or self.keys)

    def refusal(self, *words):
        try:
            self.quorate(*words)
        except Failed as refused:
            return str(refused)
        raise Failed(f"{words} is not refused")

    def status(self, subject):
        return json.loads(self.quorate("subject", "status", "people", subject, "--json"))

    def export(self, subject):
        keys = json.loads(self.quorate("subject", "export", "people", subject))["keys"]
        return {row.pop("key"): row for row in keys}
