"""Origins, for the test of all kinds of definition. See tests/lib/recipes.py."""
from lib.recipes import Recipe, unique_name


class Origin(Recipe):
    kind = "CORE_ORIGIN"

    def create(self):
        return self.call(f"Q.ORIGIN SET url=http://{self.site.origin}/$key prefix={self.name}:")

    def listing(self):
        return self.call("Q.ORIGIN SHOW")

    def check(self):
        key = f"{self.name}:{unique_name()}"
        self.await_reply(f"GET {key}", key.encode())

    def drop(self):
        return self.call("Q.ORIGIN DROP")
