"""A keys file that is an object, which has no lock."""

import contextlib
import functools
import json
from concurrent.futures import ThreadPoolExecutor

from common import command, redis, started

from lib.interceptor import Interceptor
from lib.s3 import Minio, S3Cluster
from lib.topics import equal, master_key

KEYS = "s3://vault/keys"


class Site:
    """A cluster, and the S3 server of its keys file."""

    def __init__(self, directory, cluster, store):
        self.dir, self.cluster, self.store = directory, cluster, store
        self.master = master_key(directory)

    def run(self, *words, intercept=None, **expected):
        env = self.store.client_env()
        with Interceptor(self.store.s3_port(), intercept or (lambda _: None)) as proxy:
            env["AWS_ENDPOINT_URL"] = f"http://{proxy.address}"
            return command(self.cluster, *words, *self.master, env=env, **expected)

    def back_up(self, name):
        self.run("backup", f"{self.dir}/{name}", "--keys", KEYS)

    def listed(self):
        body = self.store.s3().get_object(Bucket="vault", Key="keys")["Body"].read()
        return sorted(key["keyspace"] for key in json.loads(body)["backup-keys"])

    def rewrite_keys_after(self, rival):
        """`rival` runs after the command has listed the keys, and before its PUT arrives."""
        outcomes = []

        def delay_first_put(request):
            if request.command == "PUT" and not outcomes:
                outcomes.append(pool.submit(rival))
                outcomes[0].exception()

        with ThreadPoolExecutor(1) as pool:
            self.run("backup", "keys", KEYS, intercept=delay_first_put)
        outcomes[0].result()


@contextlib.contextmanager
def new_site(directory, server=S3Cluster):
    with started(directory) as cluster, server(f"{directory}/store", 1) as store:
        store.start()
        store.bucket("vault", *(["replicas=1"] if server is S3Cluster else []))
        yield Site(directory, cluster, store)


def two_writers(server, directory):
    with new_site(directory, server) as site:
        c = site.cluster

        def add_keyspace(name):
            c.make_keyspace(name, "replicas=1", "subjects=hashtag")
            redis(c, name, ("MSET", "a:{ann}", 1, "b:{ann}", 2), ("SET", "a:{bob}", 3))
            site.back_up(name)

        def erase(*words):
            command(c, *words)
            site.run("backup", "keys", KEYS)

        def expect_intact(name, keys):
            site.run("backup", "verify", f"{directory}/{name}", "--keys", KEYS,
                     says=[f"intact: {keys} keys"])

        site.rewrite_keys_after(lambda: add_keyspace("first"))  # both create the object
        expect_intact("first", 3)
        site.rewrite_keys_after(lambda: add_keyspace("second"))
        expect_intact("second", 6)
        site.rewrite_keys_after(lambda: erase("subject", "erase", "first", "ann"))
        expect_intact("first", 1)
        site.rewrite_keys_after(lambda: erase("ks", "drop", "second", "--erase"))
        equal(site.listed(), ["default", "first"])
        site.rewrite_keys_after(lambda: site.store.s3().delete_object(Bucket="vault", Key="keys"))
        expect_intact("first", 1)


def odd_servers(directory):
    lost = []

    def lose_first_answer(request):
        if request.command == "PUT" and not lost:
            lost.append(request.forward(request.body)[0])
            raise ConnectionResetError

    def refuse_conditions(status):
        return lambda request: (status, b"") if request.headers["If-Match"] else None

    with new_site(directory) as site:
        site.run("backup", "keys", KEYS, intercept=lose_first_answer)
        equal(lost, [200])
        site.run("backup", f"{directory}/refused", "--keys", KEYS, status=1,
                 intercept=refuse_conditions(412), says=["changed during each attempt"])
        equal(site.listed(), [])
        site.run("backup", "keys", KEYS, intercept=refuse_conditions(501))
        equal(site.listed(), ["default"])


def addresses(directory):
    with new_site(directory) as site:
        store, path = site.store, f"{directory}/backup"
        for bucket in "s3://vault", "s3://vault/":
            site.run("backup", "keys", bucket, status=2, says=["must be s3://BUCKET/KEY"])
        command(store, "backup", path, "--keys", KEYS, *site.master, env=store.client_env(),
                status=1, says=["this very cluster"])
        for words in ("backup", path, "--keys", KEYS), ("backup", "keys", KEYS):
            site.run(*words, "--endpoint", store.url(), intercept=lambda _: (403, b""))


CASES = [
    ("two writers of a keys file in Quorate lose no key and undo no erasure",
     functools.partial(two_writers, S3Cluster)),
    ("two writers of a keys file in MinIO lose no key and undo no erasure",
     functools.partial(two_writers, Minio)),
    ("a keys file in S3 is written despite a lost answer or unimplemented conditions", odd_servers),
    ("a keys file in S3 follows --endpoint, and is never in the cluster itself", addresses),
]
