"""Indexes and aliases, for the test of all kinds of definition. See tests/lib/recipes.py."""
from lib.recipes import Recipe
from lib.report import wait_until


class Index(Recipe):
    kind = "CORE_INDEX"

    def create(self):
        return self.call(f"FT.CREATE {self.name} SCHEMA tag TAG")

    def listing(self):
        return self.call("FT._LIST")

    def check(self):
        is_written = self.call(f"HSET {self.name} tag {self.name}") in (0, 1)  # not in a copy
        query = f"FT.SEARCH {self.name} @tag:{{{self.name}}} LIMIT 0 0"

        def is_found():
            self.call(f"HGET {self.name} tag")  # a cache loads the key
            return self.call(query) == [int(is_written)]
        wait_until(is_found, lambda: self.call(query))

    def drop(self):
        return self.call(f"FT.DROPINDEX {self.name}")


class Alias(Index):
    kind = "CORE_INDEX_ALIAS"

    def create(self):
        self.call("FT.CREATE aliased SCHEMA tag TAG")
        return self.call(f"FT.ALIASADD {self.name} aliased")

    def listing(self):
        return self.call("FT.ALIASLIST aliased")

    def drop(self):
        return self.call(f"FT.ALIASDEL {self.name}")
