"""Packages from their registries, for tests of other people's programs."""
import shutil
import subprocess

from lib.report import Skip


def install(words: list[str], seconds: float = 900, env: dict[str, str] | None = None) -> None:
    """Run an installer; where it cannot, the case is skipped."""
    if not shutil.which(words[0]):
        raise Skip(f"there is no {words[0]}")
    try:
        done = subprocess.run(words, capture_output=True, text=True, timeout=seconds, check=False, env=env)
    except subprocess.TimeoutExpired as late:
        raise Skip(f"{' '.join(words[:3])} does not end") from late
    if done.returncode:
        raise Skip(f"{' '.join(words[:3])} failed: {(done.stderr or done.stdout).strip()[-200:]}")
