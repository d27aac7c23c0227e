#!/usr/bin/env python3
"""What `make install` puts where; what a service manager hears. The Debian package and the
archive do the main job on a bare Debian in a directory. Ends with `N passed, N failed, N skipped`."""
import os
import shlex
import socket
import sys

from scene import AS_THE_SERVICE, BY_THE_EXAMPLES, MACHINES, MAIN_JOB, MINUTES, WITH_TLS_AND_USERS, BareSystem, in_a_network_of_its_own, must, package_of
from manual import expect_manual
from lib.browser import Browser
from lib.cluster import ROOT, Cluster
from lib.released import released_binary
from lib.report import WATCHDOG, Skip, Suite, expect, run

HERE = os.path.dirname(os.path.abspath(__file__))
BUILD = os.path.join(ROOT, os.environ.get("BUILD", "build"))
INSTALLED = """bin/quorate lib/systemd/system/quorate.service share/man/man1/quorate.1 share/man/man1/quorate-ks.1 share/bash-completion/completions/quorate
share/zsh/site-functions/_quorate share/fish/vendor_completions.d/quorate.fish
lib/systemd/system/quorate-backup@.service share/doc/quorate/copyright share/doc/quorate/examples/one.yaml""".split()
PROFILE = "yes" if os.environ.get("LONG") else "no"  # the profile-guided build compiles twice


def make(*words: str) -> str:
    return must(["flock", BUILD, "make", "-s", "-C", ROOT, f"BUILD={BUILD}", f"PROFILE={PROFILE}", *words], 60 * MINUTES)


def git(*words: str) -> str:
    return must(["git", "-C", ROOT, *words], WATCHDOG).strip()


def installs_below_destdir(suite: Suite) -> None:
    make("install", f"DESTDIR={suite.dir}/stage", "PREFIX=/usr")
    for name in INSTALLED:
        expect(os.path.isfile(f"{suite.dir}/stage/usr/{name}"), f"{name} is installed")
    expect(os.listdir(f"{suite.dir}/stage") == ["usr"], "nothing is installed elsewhere")
    expect_manual(f"{suite.dir}/stage/usr")
    said = must([f"{suite.dir}/stage/usr/bin/quorate", "version"], WATCHDOG)
    expect(not os.path.exists(f"{ROOT}/.git") or f"commit {git('describe', '--tags', '--always')} " in said, f"it names the commit: {said}")


def archive_knows_its_commit(suite: Suite) -> None:
    if not os.path.exists(f"{ROOT}/.git"):
        raise Skip("this is no clone")
    git("archive", "--prefix=source/", "-o", f"{suite.dir}/source.tar", "HEAD")
    must(["tar", "-C", suite.dir, "-xf", f"{suite.dir}/source.tar"], WATCHDOG)
    must(["cmake", "-G", "Ninja", "-S", f"{suite.dir}/source", "-B", f"{suite.dir}/built"], 5 * MINUTES)
    with open(f"{suite.dir}/built/build.ninja", encoding="utf-8") as f:
        expect(f'QUORATE_COMMIT=\\"{git("log", "-1", "--format=%h")}\\"' in f.read(), "main.c is built with the commit")


def tells_its_manager(suite: Suite) -> None:
    manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    at = f"/proc/{os.getpid()}/fd/{os.open(suite.dir, os.O_PATH)}/notify"  # a socket's path has 107 bytes at most
    manager.bind(at)
    manager.settimeout(WATCHDOG)
    with Cluster(f"{suite.dir}/notified", nodes=1) as cluster:
        node = cluster.nodes[0].start(NOTIFY_SOCKET=at)
        expect(manager.recv(500).startswith(b"READY=1\nSTATUS="), "it says that it has started")
        node.client().close()
        expect(node.terminate() == 0, "it stops cleanly")
        expect(manager.recv(500) == b"STOPPING=1", "it says that it stops")


def does_the_main_job(system: BareSystem) -> None:
    said = system.run(MAIN_JOB).splitlines()
    expect(said[1:] == ["ready", "+OK", "$5", "hello", "stopped"], f"demo, SET, GET, stop: {said}")


def shows_the_page(suite: Suite, system: BareSystem) -> None:
    browser = Browser(f"{suite.dir}/browser")
    browser.open()
    script = f"set -- /tmp/tls /usr/share/doc/quorate/examples; exec >/tmp/said 2>&1\n{WITH_TLS_AND_USERS}\nkill -9 %3; touch /tmp/ready; wait"
    said = system.run(script, beside=browser.command("manual", "https://10.0.0.1:8379", "app", "secret", "3"))
    expect(said.splitlines()[-1] == "ok", f"the page: {said}")


def on_a_bare_system(suite: Suite) -> None:
    system = BareSystem(suite.dir)
    with suite.case("the archive does the main job on a bare Debian"):
        must(["tar", "-C", f"{system.root}/usr/local", "--strip-components=1", "-xzf", make("tarball").split()[-1]], WATCHDOG)
        expect_manual(f"{system.root}/usr/local")
        does_the_main_job(system)
        must(["rm", "-r", f"{system.root}/usr/local/bin/quorate", f"{system.root}/usr/local/lib/quorate"], WATCHDOG)
    package = os.path.abspath(make("deb").split()[-1])
    with suite.case("three machines go from the first release to today's package, one by one, and no write is lost"):
        old = package_of(released_binary(), suite.dir)
        system.install("libuv1", "liburing2", "librocksdb7.8", "libisal2", "libcyaml1")
        system.fetch(package)
        said = in_a_network_of_its_own(shlex.join([sys.executable, f"{HERE}/upgrade.py", system.root, old, f"{suite.dir}/machines"]), 10 * MINUTES)
        expect(said.splitlines()[-1] == "ok", said)
    with suite.case("the Debian package does the main job, too, with what it depends on"):
        system.install(package, "redis-tools")  # apt brings what a package recommends
        system.run("test -s /etc/ssl/certs/ca-certificates.crt")  # the trust store for https
        expect_manual(f"{system.root}/usr")
        does_the_main_job(system)
    with suite.case("the package runs three nodes with TLS and users; when one dies the page says what to do"):
        shows_the_page(suite, system)
    with suite.case("three nodes and one more start by the example files"):
        said = system.run(BY_THE_EXAMPLES)
        expect(all(f"{address}:6379" in said for address in MACHINES), f"all four belong to the cluster: {said}")
    with suite.case("the service's user may start the node that the package has settings for; a purge leaves its data"):
        system.run(AS_THE_SERVICE)
        system.install("systemd")
        system.run("systemctl enable quorate quorate-backup@hourly")
        system.run("apt-get purge -y quorate && test ! -e /etc/quorate/quorate.yaml && test -e /var/lib/quorate/store")
        left = system.run("find /etc/systemd -name 'quorate*'")
        expect(not left.strip(), f"units stay enabled: {left}")


def body(suite: Suite) -> None:
    with suite.case("make install puts everything below DESTDIR and PREFIX"):
        installs_below_destdir(suite)
    with suite.case("a source archive made by git knows the commit"):
        archive_knows_its_commit(suite)
    with suite.case("a node tells its service manager that it has started, and that it stops"):
        tells_its_manager(suite)
    on_a_bare_system(suite)


if __name__ == "__main__":
    run("package", body)
