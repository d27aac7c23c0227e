"""Data sets, for the test of all kinds of definition. See tests/lib/recipes.py."""
from lib.recipes import Recipe
from lib.report import wait_until


class Dataset(Recipe):
    kind = "CORE_DATASET"

    def create(self):
        self.call("FT.CREATE people SCHEMA who TAG")
        return self.call(f"Q.DATASET CREATE {self.name} index=people unit=who epsilon=99 delay=1ms")

    def listing(self):
        return self.call("Q.DATASET LIST")

    def check(self):
        self.call(f"Q.DATASET SET {self.name} epsilon=99")  # a printed spec has no budget
        query = f"Q.DP COUNT {self.name} * EPSILON 0.01"
        wait_until(lambda: isinstance(self.call(query), int), lambda: self.call(query))

    def drop(self):
        return self.call(f"Q.DATASET DROP {self.name}")
