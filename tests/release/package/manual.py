"""The installed manual: every page is there, with working links, also those that --help cites."""
import re
import subprocess
from pathlib import Path

from lib.cluster import ROOT
from lib.report import WATCHDOG, expect

CITED = re.compile(r"\bdocs/[\w/.-]+\.(?:md|conf)")
LINK = re.compile(r"\]\(([^)#:]+)(?:#[^)]*)?\)")


def cited_by(program: Path) -> set[str]:
    """In the help and all other messages, but not in the comments of embedded Lua."""
    strings = subprocess.run(["strings", program], capture_output=True, text=True, check=True,
                             timeout=WATCHDOG).stdout
    return set(CITED.findall(re.sub(r"^-- .*", "", strings, flags=re.M)))


def expect_manual(prefix: str) -> None:
    """`prefix` has the bin and share of one installation."""
    top = Path(prefix, "share/doc/quorate")
    cited = cited_by(Path(prefix, "bin/quorate"))
    expect(len(cited) >= 3, f"the program cites only {cited}")
    pages = {str(page.relative_to(ROOT)) for page in Path(ROOT, "docs").rglob("*.md")}
    missing = sorted(name for name in cited | pages if not (top / name).is_file())
    expect(not missing, f"{top} lacks {missing}")
    links = [(page, target) for page in top.rglob("*.md")
             for target in LINK.findall(page.read_text(encoding="utf-8"))]
    expect(len(links) > 100, f"the manual has only {len(links)} links")
    dead = [f"{page.relative_to(top)}: {target}" for page, target in links
            if not (page.parent / target).exists()]
    expect(not dead, f"dead links in {top}: {dead}")
