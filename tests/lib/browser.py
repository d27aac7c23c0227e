"""Headless Chromium, for what people do on the page of the admin port: tests/operations/web/steps.mjs."""
import glob
import os
import shutil
import subprocess

from lib.cluster import ROOT
from lib.install import install
from lib.report import WATCHDOG, Failed, Skip


class Browser:
    """Playwright from npm, with the Chromium that the system has."""

    def __init__(self, place: str) -> None:
        self.place = place
        self.chromium = shutil.which("chromium") or shutil.which("chromium-browser") or shutil.which("google-chrome") or ""
        self.problem = "" if self.chromium else "there is no Chromium on the PATH"

    def open(self) -> None:
        if self.problem:
            return
        os.makedirs(self.place)
        try:
            install(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", self.place, "playwright-core@1.66.1"])
        except Skip as reason:
            self.problem = str(reason)
        for script in glob.glob(f"{ROOT}/tests/operations/web/*.mjs"):
            shutil.copy(script, self.place)

    def command(self, step: str, origin: str, *words: str) -> list[str]:
        """Says `ok` where all is as it should be."""
        if self.problem:
            raise Skip(self.problem)
        return ["env", f"CHROMIUM={self.chromium}", f"HOME={self.place}", shutil.which("node") or "node", f"{self.place}/steps.mjs", step, origin, *words]

    def does(self, step: str, origin: str, *words: str) -> None:
        done = subprocess.run(self.command(step, origin, *words), capture_output=True, text=True, timeout=3 * WATCHDOG, check=False)
        if done.stdout.strip() != "ok":
            raise Failed((done.stdout + done.stderr)[-3000:])
