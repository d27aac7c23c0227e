"""Prometheus's own checker: the installed one, or that of Debian's package, unpacked into the build directory. The package is not
installed, so no service comes with it."""
import glob
import os
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import ROOT
from lib.report import WATCHDOG, Skip


def _unpack(to: str) -> None:
    with tempfile.TemporaryDirectory() as place:
        for words in (["apt-get", "download", "-q", "prometheus"], ["dpkg", "-x", "PACKAGE", "."]):
            words = [(glob.glob(f"{place}/*.deb") + [word])[0] if word == "PACKAGE" else word for word in words]
            if not shutil.which(words[0]):
                raise Skip(f"there is neither promtool nor {words[0]}")
            done = subprocess.run(words, cwd=place, capture_output=True, text=True, timeout=5 * WATCHDOG, check=False)
            if done.returncode:
                raise Skip(f"there is no promtool, and {' '.join(words[:2])} failed: {done.stderr.strip()[-200:]}")
        os.makedirs(os.path.dirname(to), exist_ok=True)
        shutil.copy(f"{place}/usr/bin/promtool", f"{to}.new")
        os.replace(f"{to}.new", to)


def promtool(*words: str, given: str = "") -> tuple[int, str]:
    """Its exit status, and all that it said."""
    own = os.path.join(ROOT, os.environ.get("BUILD", "build"), "tools", "promtool")
    program = shutil.which("promtool") or own
    if not os.path.exists(program):
        _unpack(own)
    done = subprocess.run([program, *words], input=given, capture_output=True, text=True, timeout=WATCHDOG, check=False)
    return done.returncode, (done.stdout + done.stderr).strip()
