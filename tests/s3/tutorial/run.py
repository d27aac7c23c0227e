#!/usr/bin/env python3
"""Run the shell examples of docs/s3.md, in the notation of tests/operations/guides/run.py."""
import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from operations.guides.run import Shell, run_page
from lib.cluster import EXTRA_PORT
from lib.etcd import conda
from lib.report import run_cases
from lib.s3 import ISOLATED


def examples(directory):
    aws = conda("awscli", "awscli=2") / "aws"
    Path(directory, "bin").mkdir()
    Path(directory, "bin", "aws").symlink_to(aws)
    os.environ.update(ISOLATED, QUORATE_S3_PORT=str(EXTRA_PORT),
                      PATH=f"{directory}/bin:{os.environ['PATH']}")
    run_page(Path("docs/s3.md"), Path(directory, "page"), Shell)


if __name__ == "__main__":
    run_cases("s3-tutorial", [("docs/s3.md", examples)])
