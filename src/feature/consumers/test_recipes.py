"""Triggers and views, for the test of all kinds of definition. See tests/lib/recipes.py."""
from lib.recipes import Recipe, unique_name


class Trigger(Recipe):
    kind, type = "CORE_CONSUMER", "trigger"
    conflicts = ("CORE_VIEW",)  # only a trigger with publish= writes no keys

    def create(self):
        return self.call(f"Q.CONSUMER CREATE {self.name} {self.type} from=source/{self.name}: "
                         "keys=$key copy=yes")

    def listing(self):
        return self.call("Q.CONSUMER LIST")

    def check(self):
        key = f"{self.name}:{unique_name()}"
        self.site.must("source", f"HSET {key} field value")
        self.await_reply(f"HGET {key} field", b"value")

    def drop(self):
        return self.call(f"Q.CONSUMER DROP {self.name}")


class View(Trigger):
    kind, type = "CORE_VIEW", "view"
