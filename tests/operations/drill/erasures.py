"""Subjects are erased between kills and restores. An erased subject must be in no copy and in no
file, and a subject under a legal hold must stay whole."""

import sys
from pathlib import Path

from loads import persist

from lib.cluster import ROOT
from lib.report import expect

sys.path.append(str(Path(ROOT, "tests/privacy/subjects")))
from forensics import recoverable
from marker import MARKER, Home
from people import equal, says

SUBJECTS = ["ann", "bob", "cyd", "dan", "eve"]
ERASABLE = ["people", "triggered", "restored"]  # the view follows by itself
COPY = ("from=people", "keys=$key", "copy=yes")


class ErasureDrill:
    def __init__(self, site, rng):
        self.site, self.rng, self.erased = site, rng, []
        self.held, *self.others = rng.sample(SUBJECTS, len(SUBJECTS))
        self.backup = (site.path("backup"), "--master-key-file", site.master, "--keys", site.keys)
        with site.begin("history=1h") as client:
            for subject in SUBJECTS:
                marker = f"{MARKER}-{subject}"
                client.must("SET", f"name:{{{subject}}}", marker)
                fields = (word for n in range(1000) for word in (n, marker))  # in pages
                client.must("HSET", f"orders:{{{subject}}}", *fields)
        self.values = {subject: self.read("people", subject) for subject in SUBJECTS}
        site.quorate("subject", "hold", "people", self.held, "case")
        site.quorate("backup", *self.backup, "--include", "people")

    def read(self, keyspace, subject):
        with self.site.connect(keyspace) as client:
            orders = client.must("HMGET", f"orders:{{{subject}}}", *range(1000))
            return client.must("GET", f"name:{{{subject}}}"), orders

    def make_copies(self):
        self.site.quorate("restore", *self.backup, "people", "--as", "restored")
        self.site.make_keyspace("viewed", "history=1h")
        self.site.make_keyspace("triggered", "subjects=hashtag")
        self.site.quorate("view", "create", "v", "into=viewed", *COPY)
        self.site.quorate("trigger", "create", "t", "into=triggered", *COPY)
        with self.site.connect() as client:
            for subject in self.held, *self.others:
                client.must("SET", f"note:{{{subject}}}", f"{MARKER}-{subject}")

    def holders(self, subject):
        def has_key(keyspace):
            with self.site.connect(keyspace) as client:
                return client.must("KEYS", f"*{{{subject}}}")

        listed = self.site.ask("/v1/keyspaces")["keyspaces"]
        return {k["name"] for k in listed if k.get("model") == "redis" and has_key(k["name"])}

    def kill_some(self):
        for node in self.rng.sample(self.site.nodes, self.rng.randint(1, len(self.site.nodes))):
            node.kill9()
        self.site.start()

    def erase_one(self):
        subject = self.others.pop()
        persist(lambda: equal(self.holders(subject), {*ERASABLE, "viewed"}), "the copies")
        for keyspace in ERASABLE:
            if keyspace == "restored":
                says(self.site.refusal("subject", "purge", "people"), "subject erase restored")
            self.site.quorate("subject", "erase", keyspace, subject, "--yes")
            self.kill_some()
        self.site.quorate("subject", "purge", "people")
        self.erased.append(subject)

    def check(self, keyspaces):
        site = self.site
        site.kill_all()
        for node in site.nodes:
            expect(recoverable(node.dir, site.master, MARKER.encode()), "the search finds nothing")
            for subject in self.erased:
                equal(recoverable(node.dir, site.master, f"{MARKER}-{subject}".encode()), [])
        site.start()
        for keyspace in keyspaces:
            says(site.refusal("subject", "erase", keyspace, self.held, "--yes"), "legal hold")
            for subject in self.held, *self.others:
                equal(self.read(keyspace, subject), self.values[subject])
        for subject in self.erased:
            equal(self.holders(subject), set())


def run_erasures(directory, rng, say):
    with Home(f"{directory}/first") as first, Home(f"{directory}/second") as second:
        drill = ErasureDrill(first, rng)
        drill.make_copies()
        for _ in range(2):
            drill.erase_one()
            drill.check(["people", "restored"])
            say(f"{drill.erased[-1]} is in no copy, and {drill.held} is whole")
        first.quorate("restore", *drill.backup, "people", "--as", "again")  # with the old keys
        drill.check(["again"])
        first.quorate("backup", "keys", first.keys, "--master-key-file", first.master)
        first.kill_all()

        drill.site = second
        second.start()
        second.quorate("restore", *drill.backup, "people")
        drill.check(["people"])
