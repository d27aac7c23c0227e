#!/usr/bin/env python3
"""Kubernetes on the etcd API. `run.py storage` or `run.py Deployment` runs one case."""
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from control_plane import control_plane, forced_recovery
from storage import storage_tests

from lib.report import run_cases

if __name__ == "__main__":
    run_cases("kubernetes", [
        ("Kubernetes' storage tests pass", storage_tests),
        ("a Deployment gets its pods and is deleted while leaders are killed", control_plane),
        ("a control plane continues after a recovery from one node of three", forced_recovery),
    ])
