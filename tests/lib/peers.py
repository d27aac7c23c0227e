"""Redis and Valkey servers of the versions that tests compare with or import from."""

import fcntl
import os
import shutil

from lib.cache import CACHE
from lib.install import install
from lib.report import Skip

# Debian has Redis 7.0; the others come from conda-forge.
SYSTEM = "redis-7.0"
SERVERS = ["redis-6.2", SYSTEM, "redis-7.4", "redis-8.8", "valkey-9.1"]


def server_program(name):
    """The path of a server of SERVERS, installed on first use. Raises Skip if that fails."""
    product, version = name.split("-")
    program = f"{product}-server"
    if name == SYSTEM:
        found = shutil.which(program)
        if not found:
            raise Skip(f"there is no {program}")
        return found
    prefix = os.path.join(CACHE, "peers", name)
    path = os.path.join(prefix, "bin", program)
    os.makedirs(os.path.dirname(prefix), exist_ok=True)
    with open(prefix + ".lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # suites run side by side
        if not os.path.exists(path):
            package = f"{program}={version}"
            install(["micromamba", "create", "-qy", "-p", prefix, "-c", "conda-forge", package])
    return path
