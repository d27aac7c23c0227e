#!/usr/bin/env python3
"""Run the examples of docs/s3.md and of the README, as tests/operations/guides/run.py does."""
import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from operations.guides.run import AllProtocolsShell, Shell, fenced_blocks, run_page
from lib.cluster import EXTRA_PORT, ROOT
from lib.etcd import conda
from lib.report import expect, in_own_directory, run_cases
from lib.s3 import ISOLATED


def install_aws(directory):
    aws = conda("awscli", "awscli=2") / "aws"
    Path(directory, "bin").mkdir()
    Path(directory, "bin", "aws").symlink_to(aws)
    os.environ.update(ISOLATED, QUORATE_S3_PORT=str(EXTRA_PORT),
                      PATH=f"{directory}/bin:{os.environ['PATH']}")


def examples(directory):
    install_aws(directory)
    run_page(Path("docs/s3.md"), Path(directory, "page"), Shell)


def readme(directory):
    """The block after the one that builds and starts the demo."""
    install_aws(directory)
    _, _, lines = list(fenced_blocks(Path(ROOT, "README.md").read_text(encoding="utf-8")))[1]
    with AllProtocolsShell(Path(directory, "readme")) as shell:
        shell.start_demo()
        said = [shell.run(f"{line}\necho status $?") for line in lines if line]
    expect(all(each.endswith("status 0") for each in said) and '"hello"' in said[-2],
           f"the commands print {said}")


if __name__ == "__main__":
    run_cases("s3-tutorial", [("docs/s3.md", in_own_directory(examples)),
                              ("README.md", in_own_directory(readme))])
