"""A recipe tells tests/crossing/test_definition_kinds.py how to use one kind of definition.
Recipes are subclasses of Recipe, in a file test_recipes.py beside the code of their kind."""
import abc
import uuid

from lib.cluster import LONG_REQUEST_TIMEOUT, binary, run_limited
from lib.protocols import FourProtocols
from lib.report import wait_until
from lib.resp import RespError

DATACENTRE = "east"


class Site(FourProtocols):
    """One node. The test gives it a keyspace `source`, and these two neighbours."""

    remote = None  # a Site with the keyspace `source` and the bucket `objects`
    origin = None  # the address of an HTTP server that answers GET /KEY with KEY

    def __init__(self, directory):
        super().__init__(directory, 1, [*LONG_REQUEST_TIMEOUT, "--datacentre", DATACENTRE])
        self.redis_address = f"127.0.0.1:{self.node(1).redis_port}"
        self.s3_address = f"127.0.0.1:{self.listener_port('s3', self.node(1))}"

    def refusal(self, *words):
        """What a failed command prints, or an empty text."""
        done = run_limited([binary(), *words, "--node", f"127.0.0.1:{self.node(1).admin_port}"])
        return f"{done.returncode}: {done.stdout}{done.stderr}" if done.returncode else ""

    def add_keyspace(self, *settings, name=None):
        name = name or unique_name()
        self.quorate("ks", "create", name, "replicas=1", *settings, "--accept-risk")
        return name

    def call(self, keyspace, command):
        with self.node(1).client() as client:
            selected = client.call("SELECT", keyspace)
            return client.call(*command.split()) if selected == "OK" else selected

    def must(self, keyspace, command):
        reply = self.call(keyspace, command)
        assert not isinstance(reply, RespError), f"{command}: {reply}"
        return reply


def unique_name():
    return f"n{uuid.uuid4().hex[:10]}"


class Recipe(abc.ABC):
    """One definition in one keyspace."""

    kind = None  # the constant in definition_kinds.def
    settings = ("partitions=hash:1",)  # of a keyspace that suits the kind
    conflicts = ()  # kinds that the options of this recipe exclude, although the row does not
    is_restored = True  # False: a backup leaves the definition out

    def __init__(self, site, keyspace):
        self.site, self.keyspace, self.name = site, keyspace, unique_name()

    def call(self, command):
        return self.site.call(self.keyspace, command)

    def await_reply(self, command, expected):
        wait_until(lambda: self.call(command) == expected,
                   lambda: f"{self.kind}: {command}: {self.call(command)}")

    @abc.abstractmethod
    def create(self):
        """Returns OK or the error."""

    @abc.abstractmethod
    def listing(self):
        """A reply that contains self.name while the definition exists."""

    @abc.abstractmethod
    def check(self):
        """Fails unless the definition does its work."""

    @abc.abstractmethod
    def drop(self):
        """Returns OK or the error."""
