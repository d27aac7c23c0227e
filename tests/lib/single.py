"""One node, its admin port and the command line, for cases that need no cluster."""
import base64
import contextlib
import subprocess
import tempfile
from http.client import HTTPConnection

from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster, binary
from lib.report import WATCHDOG

FLAGS = ["--memory", "128MB", *LONG_REQUEST_TIMEOUT]
PASSWORD = "a long password"
AS_ADMIN = "Basic " + base64.b64encode(f"admin:{PASSWORD}".encode()).decode()


@contextlib.contextmanager
def single_node(directory, *flags, tls=None, env=None):
    with Cluster(tempfile.mkdtemp(dir=directory), nodes=1, flags=[*FLAGS, *flags]) as cluster:
        cluster.tls = tls
        cluster.node(1).env = env or {}
        cluster.start()
        yield cluster.node(1)


def require_login(node):
    """Creates the user admin, and turns the default user off."""
    with node.client() as client:
        client.must("ACL", "SETUSER", "admin", "on", f">{PASSWORD}", "~*", "&*", "+@all")
        client.must("ACL", "SETUSER", "default", "off")


def request(node, method, path, body=None, authorization=None):
    """(status, body) from the admin port."""
    with contextlib.closing(HTTPConnection(node.host, node.admin_port, WATCHDOG)) as connection:
        connection.request(method, path, body,
                           {"Authorization": authorization} if authorization else {})
        response = connection.getresponse()
        return response.status, response.read().decode()


def command(*words, node=None, stdin=""):
    """(exit status, standard output and standard error) of `quorate WORDS`."""
    where = ["--node", f"{node.host}:{node.admin_port}"] if node else []
    done = subprocess.run([binary(), *map(str, words), *where], input=stdin.encode(),
                          capture_output=True, timeout=WATCHDOG, check=False)
    return done.returncode, (done.stdout + done.stderr).decode()
