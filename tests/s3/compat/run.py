#!/usr/bin/env python3
"""Other people's S3 clients with their default settings, on three nodes with TLS, users and a
master key, through a `kill -9`. Words select cases."""
import filecmp
import os
import sys
import tempfile
from functools import partial
from pathlib import Path

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
import differential
import minio_go

from lib.cluster import run_limited
from lib.etcd import conda
from lib.kafka import output_of, running
from lib.report import WATCHDOG, expect, run_cases, wait_until
from lib.s3 import KIB, MIB, S3Cluster, data, same

SIZES = {"empty": 0, "a b/é+&.txt": 100, "large": 40 * MIB,
         **{f"many/{number}": number * 9 * KIB for number in range(1, 41)}}


def make_tree(root):
    for name, size in SIZES.items():
        Path(root, name).parent.mkdir(parents=True, exist_ok=True)
        Path(root, name).write_bytes(data(size))
    return root


def expect_tree(source, copy):
    same(sorted(filecmp.cmpfiles(source, copy, SIZES, shallow=False)[0]), sorted(SIZES))


def through_kill(cluster, words, env):
    """The node that the client talks to dies once a fragment is written, and starts again."""
    with running(words, env=env) as client:
        wait_until(lambda: cluster.fragments() or client.poll() is not None, "the upload begins",
                   0.002)
        cluster.node(1).kill9()
        cluster.node(1).start()
        client.communicate(timeout=5 * WATCHDOG)
        cluster.wait_ready()
        return client.returncode


def call(env, *words):
    return output_of(run_limited(list(map(str, words)), 5 * WATCHDOG, env=env))


def aws_cli(cluster, source):
    """It gives up after three attempts, so its users run `sync` again."""
    env, aws = cluster.client_env(), conda("awscli", "awscli=2") / "aws"
    call(env, aws, "s3", "mb", "s3://box")
    if through_kill(cluster, [aws, "s3", "sync", "--quiet", source, "s3://box/in"], env):
        call(env, aws, "s3", "sync", source, "s3://box/in")
    call(env, aws, "s3", "mv", "--recursive", "s3://box/in", "s3://box/moved")
    call(env, aws, "s3", "cp", "--recursive", "s3://box/moved", f"{source}.copy")
    expect_tree(source, f"{source}.copy")
    url = call(env, aws, "s3", "presign", "s3://box/moved/many/1").strip()
    same(cluster.raw("GET", url, signed=False).body, data(9 * KIB))
    call(env, aws, "s3", "rb", "--force", "s3://box")


def rclone(cluster, source):
    env = cluster.client_env() | {
        "RCLONE_CONFIG": os.devnull, "RCLONE_CONFIG_Q_TYPE": "s3",
        "RCLONE_CONFIG_Q_PROVIDER": "Other",
        "RCLONE_CONFIG_Q_ENDPOINT": cluster.url(), "RCLONE_CONFIG_Q_ACCESS_KEY_ID": cluster.key[0],
        "RCLONE_CONFIG_Q_SECRET_ACCESS_KEY": cluster.key[1], "RCLONE_CA_CERT": cluster.authority.ca}
    del env["AWS_CA_BUNDLE"]  # rclone refuses it
    program = conda("rclone", "rclone") / "rclone"
    same(through_kill(cluster, [program, "-q", "sync", source, "q:box/in"], env), 0)
    call(env, program, "check", "--download", source, "q:box/in")
    call(env, program, "move", "q:box/in", "q:box/moved")
    call(env, program, "check", source, "q:box/moved")
    call(env, program, "purge", "q:box")
    same(cluster.s3().list_buckets()["Buckets"], [])


def restic(cluster, source):
    env = cluster.client_env() | {
        "RESTIC_REPOSITORY": f"s3:{cluster.url()}/box", "RESTIC_PASSWORD": "password",
        "RESTIC_CACERT": cluster.authority.ca, "RESTIC_CACHE_DIR": f"{source}.cache"}
    program = conda("restic", "restic") / "restic"
    call(env, program, "init")
    same(through_kill(cluster, [program, "-q", "backup", source], env), 0)
    call(env, program, "prune")
    expect("no errors" in call(env, program, "check", "--read-data"), "restic has found errors")
    call(env, program, "restore", f"latest:{source}", "--target", f"{source}.copy")
    expect_tree(source, f"{source}.copy")


def on_new_cluster(case, directory):
    directory = tempfile.mkdtemp(dir=directory)
    os.environ.pop("QUORATE_PASSWORD", None)
    key = Path(directory, "master.key")
    key.write_text(os.urandom(32).hex())
    key.chmod(0o600)
    with S3Cluster(directory, flags=["--master-key-file", str(key)], tls=True) as cluster:
        cluster.start()
        cluster.add_admin()
        cluster.key = cluster.add_user("admin")
        case(cluster, make_tree(f"{directory}/tree"))
        cluster.wait_ready()  # fails if a node has crashed


CASES = [("aws-cli syncs, moves and presigns", aws_cli),
         ("rclone check --download passes", rclone),
         ("restic check --read-data passes", restic),
         ("minio-go's functional tests pass, or need a feature that gets 501", minio_go.check),
         ("random requests get the same replies as from MinIO", differential.check)]

if __name__ == "__main__":
    run_cases("s3-compat", [(claim, partial(on_new_cluster, case)) for claim, case in CASES])
