"""Links, for the test of all kinds of definition. See tests/lib/recipes.py."""
import contextlib

from lib.recipes import Recipe, unique_name
from lib.report import wait_until


class Mirror(Recipe):
    kind, mode, source = "CORE_MIRROR", "mirror", "source"

    def url(self):
        return f"redis://{self.site.remote.redis_address}/{self.source}"

    def create(self):
        return self.site.call("default", f"Q.LINK CREATE {self.name} into={self.keyspace} "
                                         f"mode={self.mode} from={self.url()}")

    def listing(self):
        return self.site.call("default", "Q.LINK STATUS")

    def check(self):
        key = unique_name()
        self.site.remote.must(self.source, f"SET {key} value")
        self.await_reply(f"GET {key}", b"value")

    def drop(self):
        return self.site.call("default", f"Q.LINK DROP {self.name}")


class Cache(Mirror):
    kind, mode = "CORE_CACHE_LINK", "cache"


class BucketCache(Cache):
    kind, settings, is_restored = "CORE_LINK", ("model=bucket",), False
    source = "objects"

    def url(self):
        return f"http://{self.site.remote.s3_address}/objects"

    def check(self):
        key = unique_name()
        self.site.remote.must_s3("PUT", f"/objects/{key}", b"value")

        def read():
            with contextlib.closing(self.site.s3_connection()) as connection:
                return self.site.try_s3(connection, "GET", f"/{self.keyspace}/{key}").body
        wait_until(lambda: read() == b"value", read)


class Hub(Mirror):
    kind, mode, settings = "CORE_HUB", "merge", ("consistency=eventual", "partitions=hash:1")

    def create(self):
        self.source = self.site.remote.add_keyspace(*self.settings)
        return super().create()


class Edge(Hub):
    kind = "CORE_EDGE"

    def create(self):
        self.source = self.site.remote.add_keyspace(*self.settings)
        return self.site.remote.call(self.source, f"Q.LINK CREATE {self.name} mode=merge "
                                     f"from=redis://{self.site.redis_address}/{self.keyspace}")

    def drop(self):
        return self.site.remote.call("default", f"Q.LINK DROP {self.name}")
