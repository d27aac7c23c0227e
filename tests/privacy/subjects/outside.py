"""The marker takes the flows that no keyspace with subjects has: origins, merges and the caches of
buckets. A residency check may pass only if the marker has not left the cluster."""

import contextlib
import copy
import json
import sys
from collections import namedtuple
from pathlib import Path

from marker import MARKER
from people import equal, says

from lib.cluster import ROOT
from lib.recipes import DATACENTRE, Site
from lib.report import expect, wait_until

sys.path.append(str(Path(ROOT, "tests/derived/origins")))
from common import Origin

# The cluster `at` runs `create` and `drop`. Both clusters have a keyspace {name} with `setting`.
Flow = namedtuple("Flow", "name setting at create drop")
LINK, UNLINK = "Q.LINK CREATE {name} into={name} timeout=60s", "Q.LINK DROP {name}"
MERGE = LINK + " mode=merge from=redis://{peer.redis_address}/{name}"
CACHE = LINK + " mode=cache credentials=peer from=http://{peer.s3_address}/{name}"
ORIGIN = "Q.ORIGIN SET url={origin.url} write=through conditional=no timeout=60s"
BUCKET = "model=bucket"
QUESTIONS = ("GET key", "Q.FEED READ 0", "Q.LINK STATUS", "Q.ORIGIN SHOW")
FLOWS = [
    Flow("origin", "partitions=hash:1", "home", ORIGIN, "Q.ORIGIN DROP"),
    Flow("edge", "consistency=eventual", "home", MERGE, UNLINK),
    Flow("hub", "consistency=eventual", "remote", MERGE, UNLINK),
    Flow("cached", BUCKET, "remote", CACHE, UNLINK),
    Flow("cache", BUCKET, "home", CACHE, UNLINK),
]


class Trial:
    """One flow out of a new keyspace."""

    def __init__(self, places, flow, order, *settings):
        self.home, self.remote, self.origin = places
        self.flow, self.name = flow, f"{flow.name}-{order}"
        self.marker = f"{MARKER}-{self.name}"
        self.home.add_keyspace(flow.setting, f"datacentres={DATACENTRE}", *settings, name=self.name)
        self.remote.add_keyspace(flow.setting, name=self.name)

    def call(self, command):
        is_home = self.flow.at == "home"
        site, peer = (self.home, self.remote) if is_home else (self.remote, self.home)
        text = command.format(name=self.name, peer=peer, origin=self.origin)
        return str(site.call("default" if self.flow.setting == BUCKET else self.name, text))

    def s3(self, site, method, body=None):
        with contextlib.closing(site.s3_connection()) as connection:
            return site.try_s3(connection, method, f"/{self.name}/key", body)

    def write(self):
        if self.flow.setting == BUCKET:
            return self.s3(self.home, "PUT", self.marker.encode()).status == 200
        return self.home.call(self.name, f"SET key {self.marker}") == "OK"

    def has_left(self):
        if self.flow.setting == BUCKET:
            return self.marker in str(self.s3(self.remote, "GET").body)
        return self.marker in str((self.remote.call(self.name, "GET key"), self.origin.values))

    def check_is_hidden(self):
        """From a user without rights on the key, on both sides."""
        for site in self.home, self.remote:
            with site.node(1).client() as client:
                client.must("AUTH", "stranger", "password")
                client.must("SELECT", "default" if self.flow.setting == BUCKET else self.name)
                replies = client.pipeline([question.split() for question in QUESTIONS])
            stranger = copy.copy(site)
            stranger.key = site.stranger_key
            replies.append(self.s3(stranger, "GET").body)
            expect(self.marker not in str(replies), f"{self.name}: {replies}")

    def breaches(self):
        """Empty if the keyspace takes a residency and passes the check."""
        refusal = self.home.refusal("ks", "set", self.name, "residency=stored")
        return refusal or self.home.refusal("residency", "check", self.name)


def residency_first(places, flow):
    trial = Trial(places, flow, "late", "residency=stored")
    says(trial.call(flow.create).lower(), "residency")
    wait_until(trial.write, f"{trial.name} has the marker")
    equal((trial.breaches(), trial.has_left()), ("", False))


def flow_first(places, flow):
    trial = Trial(places, flow, "early")
    equal(trial.call(flow.create), "OK")
    wait_until(lambda: trial.write() and trial.has_left(), f"the marker leaves {trial.name}")
    trial.check_is_hidden()
    says(trial.breaches(), "residency")
    equal(trial.call(flow.drop), "OK")
    wait_until(lambda: "both a residency" not in trial.breaches(), f"{trial.name} has no flow")
    says(trial.breaches(), "copy external:")


def new_access_key(site, user):
    made = json.loads(site.quorate("user", "key", "create", user, "--json"))
    return made["id"], made["secret"]


def outside(directory):
    with Site(f"{directory}/home") as home, Site(f"{directory}/far") as far, Origin(0) as origin:
        address = f"127.0.0.1:{origin.server_port}"
        origin.url = f"http://{address}/keys/$key"
        for site, peer in (home, far), (far, home):
            site.flags += ["--link-to", f"{peer.redis_address},{peer.s3_address}"]
            site.flags += ["--origin-http", address, "--link-credentials", site.dir]
            site.start()
            site.must("default", "ACL SETUSER stranger on >password +@all -@admin ~pub:*")
            site.must("default", "ACL SETUSER owner on >password +@all ~*")
            site.key, site.stranger_key = (new_access_key(site, u) for u in ("owner", "stranger"))
            Path(peer.dir, "peer").write_text("\n".join([*site.key, ""]), encoding="ascii")
        for flow in FLOWS:
            residency_first((home, far, origin), flow)
            flow_first((home, far, origin), flow)


CASES = [("marker: no origin, merge or cache of a bucket passes a residency check", outside)]
