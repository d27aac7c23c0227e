"""The hosts of one case, and the manual's steps on them."""
import contextlib
import functools
import json
import os
from collections.abc import Callable, Iterator, Sequence

from hosts import PASSWORD, Host, ManualNetwork, install_package
from lib.cluster import ADMIN_PORT
from lib.namespaces import in_namespaces
from lib.report import Skip, expect, wait_until
from pages import PAGES, SOURCE, WORKSTATION, sections
from stranger import Stranger, admin_port, ask

NODES = (1, 2, 3, 4)
NODE = "--node 10.0.0.2:8379"


@functools.cache
def obstacle() -> str | None:
    """The first call moves the script into its namespaces."""
    return "only root can be the user quorate" if os.geteuid() else in_namespaces("net")


@functools.cache
def network(directory: str) -> ManualNetwork:
    if why := obstacle():
        raise Skip(why)
    made = ManualNetwork([*NODES, SOURCE, WORKSTATION])
    install_package(directory)
    return made


def wait_ready(host: Host, tls: bool) -> None:
    def is_ready() -> bool:
        with contextlib.suppress(OSError), contextlib.closing(admin_port(host.address, tls)) as c:
            return ask(c, "GET", "/readyz", {})[0] == 200
        return False
    wait_until(is_ready, f"{host.address} is ready", every=0.1)


class Site:
    """The hosts of one case."""

    def __init__(self, directory: str, name: str, tls: bool) -> None:
        place = os.path.join(directory, name)
        self.hosts = {n: Host(network(directory), place, n) for n in (*NODES, SOURCE, WORKSTATION)}
        self.nodes, self.desk = [self.hosts[n] for n in NODES], self.hosts[WORKSTATION]
        self.tls = tls
        self.stranger = Stranger(place, tls)

    def follow(self, *headings: str, watched: bool = True, pages: Sequence[str] = PAGES,
               until: Callable[[], bool] | None = None) -> None:
        """Run all steps under these headings. If `watched`, the host without credentials comes
        after each step. `until` ends a command that runs until Ctrl-C."""
        for heading in headings:
            for step in (s for s in sections(pages)[heading] if s.tls in (None, self.tls)):
                said = self.hosts[step.host].run(step.command, step.status,
                                                 until if step.is_endless else None)
                expect(not step.command.startswith("quorate status") or
                       not any(s in said for s in ("no leader", "not answer", "refuse")), said)
                if step.command.startswith("systemctl enable") and step.host >= 3:
                    for node in self.nodes[:step.host]:
                        wait_ready(node, self.tls)
                if watched:
                    self.stranger.gets_nothing(self.nodes)

    def expect_members(self, count: int) -> None:
        listed = self.desk.run(f"quorate node list {NODE} --user admin")
        expect(listed.count(f":{ADMIN_PORT}") == count, f"the members: {listed}")

    def redis(self, words: str) -> str:
        tls = "--tls --cacert certs/ca.crt" if self.tls else ""
        return self.desk.run(f"redis-cli -h 10.0.0.2 {tls} --user admin --pass {PASSWORD} "
                             f"--no-auth-warning --raw {words}").strip()

    def master_keys(self) -> set[str]:
        said = self.desk.run(f"QUORATE_PASSWORD={PASSWORD} quorate encryption --json {NODE} "
                             "--user admin")
        nodes = json.loads(said)["nodes"]
        expect(all(node["encrypted"] for node in nodes), f"a node is not encrypted: {nodes}")
        return {node["master-key"] for node in nodes}


@contextlib.contextmanager
def new_site(directory: str, name: str, tls: bool) -> Iterator[Site]:
    site = Site(directory, name, tls)
    try:
        yield site
    finally:
        for host in site.hosts.values():
            host.stop()
        wait_until(lambda: not any(host.ports() for host in site.hosts.values()),
                   "the servers have ended")
