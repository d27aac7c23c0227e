"""Every RPC of the etcd API, by a user who may read and write only the keys under mine/."""
import contextlib
import json
import re
from pathlib import Path

from canaries import CANARY, PASSWORD, SECRET
from lib.cluster import ROOT
from lib.etcd import EtcdApiCluster, b64
from lib.report import expect

DENIED, UNIMPLEMENTED = "permission denied", '"code":12'
LEASE = 77  # it has a key of theirs
THEIRS, NAME = {"key": b64("theirs/1")}, {"name": b64("theirs")}
WIDER = {"key": b64("mine/"), "range_end": b64("z")}
LEADER = {"leader": {**NAME, **THEIRS, "rev": 2}}
THEIR_LEASE = {"name": b64("mine"), "lease": LEASE}
PERMISSION = {"permType": "READ", **THEIRS}
# RPC: its JSON path, what the answer must contain, and the requests.
CALLS = {
    "Range": ("kv/range", DENIED, THEIRS, WIDER, WIDER | {"count_only": True}),
    "Put": ("kv/put", DENIED, THEIRS, {"key": b64("mine/a"), "lease": LEASE}),
    "DeleteRange": ("kv/deleterange", DENIED, THEIRS, WIDER),
    "Txn": ("kv/txn", DENIED, {"compare": [THEIRS]},
            *({"failure": [{"request_txn": {"success": [{f"request_{kind}": THEIRS}]}}]}
              for kind in ("range", "put", "delete_range"))),
    "Compact": ("kv/compaction", DENIED, {"revision": 2}),
    "Watch": ("watch", DENIED, *({"create_request": span | {"start_revision": 1}}
                                 for span in (THEIRS, WIDER, {"range_end": b64("\0")}))),
    "LeaseGrant": ("lease/grant", '"ID"', {"TTL": 600}),
    "LeaseRevoke": ("lease/revoke", DENIED, {"ID": LEASE}),
    "LeaseKeepAlive": ("lease/keepalive", DENIED, {"ID": LEASE}),
    "LeaseTimeToLive": ("lease/timetolive", DENIED, {"ID": LEASE, "keys": True}),
    "LeaseLeases": ("lease/leases", DENIED, {}),
    "Lock": ("lock/lock", DENIED, NAME, THEIR_LEASE),
    "Unlock": ("lock/unlock", DENIED, THEIRS),
    "Campaign": ("election/campaign", DENIED, NAME, THEIR_LEASE),
    "Proclaim": ("election/proclaim", DENIED, LEADER,
                 {"leader": {**THEIR_LEASE, "key": b64("mine/a"), "rev": 4}}),
    "Resign": ("election/resign", DENIED, LEADER),
    "Leader": ("election/leader", DENIED, NAME),
    "Observe": ("election/observe", DENIED, NAME),
    "MemberList": ("cluster/member/list", '"members"', {}),
    "MemberRemove": ("cluster/member/remove", DENIED, {"ID": 1}),
    "MemberAdd": ("cluster/member/add", UNIMPLEMENTED, {}),
    "MemberUpdate": ("cluster/member/update", UNIMPLEMENTED, {}),
    "MemberPromote": ("cluster/member/promote", UNIMPLEMENTED, {}),
    "Status": ("maintenance/status", '"version"', {}),
    "Alarm": ("maintenance/alarm", DENIED, {"action": "ACTIVATE", "alarm": "NOSPACE"}),
    "Defragment": ("maintenance/defragment", DENIED, {}),
    "Hash": ("maintenance/hash", DENIED, {}),
    "HashKV": ("maintenance/hashkv", DENIED, {}),
    "Snapshot": ("maintenance/snapshot", DENIED, {}),
    "MoveLeader": ("maintenance/transfer-leadership", DENIED, {"targetID": 1}),
    "Downgrade": ("maintenance/downgrade", UNIMPLEMENTED, {}),
    "AuthEnable": ("auth/enable", DENIED, {}),
    "AuthDisable": ("auth/disable", DENIED, {}),
    "AuthStatus": ("auth/status", '"enabled":true', {}),
    "Authenticate": ("auth/authenticate", "authentication failed", {"name": "root"}),
    "UserAdd": ("auth/user/add", DENIED, {"name": "new", "password": PASSWORD}),
    "UserGet": ("auth/user/get", DENIED, {"name": "root"}),
    "UserList": ("auth/user/list", DENIED, {}),
    "UserDelete": ("auth/user/delete", DENIED, {"name": "root"}),
    "UserChangePassword": ("auth/user/changepw", DENIED, {"name": "root", "password": "new"}),
    "UserGrantRole": ("auth/user/grant", DENIED, {"user": "ann", "role": "root"}),
    "UserRevokeRole": ("auth/user/revoke", DENIED, {"name": "root", "role": "root"}),
    "RoleAdd": ("auth/role/add", DENIED, {"name": "new"}),
    "RoleGet": ("auth/role/get", DENIED, {"role": "root"}),
    "RoleList": ("auth/role/list", DENIED, {}),
    "RoleDelete": ("auth/role/delete", DENIED, {"role": "own"}),
    "RoleGrantPermission": ("auth/role/grant", DENIED, {"name": "own", "perm": PERMISSION}),
    "RoleRevokePermission": ("auth/role/revoke", DENIED, {"role": "own", **THEIRS}),
}
PUBLIC = {"AuthStatus", "Authenticate"}
WITHOUT_JSON = {"RangeStream"}


def first_answer(cluster: EtcdApiCluster, path: str, body: dict, token: str) -> str:
    with contextlib.closing(cluster.http()) as connection:
        connection.request("POST", f"/v3/{path}", json.dumps(body),
                           {"Authorization": token} if token else {})
        return connection.getresponse().readline().decode()


def check_rpcs(cluster: EtcdApiCluster) -> list[str]:
    protos = Path(ROOT, "src/wire/etcd").glob("*.proto")
    defined = {name for proto in protos if proto.stem != "health"
               for name in re.findall(r"rpc (\w+)", proto.read_text(encoding="utf-8"))}
    expect(defined == {*CALLS, *WITHOUT_JSON}, f"no calls for {defined ^ {*CALLS, *WITHOUT_JSON}}")
    cluster.post("/v3/lease/grant", {"ID": LEASE, "TTL": 3600})
    for key in "theirs/1", f"theirs/{CANARY}":
        cluster.etcdctl("put", key, SECRET, "--lease", f"{LEASE:x}")
    for words in ("role add own", "role grant-permission own readwrite mine/ --prefix",
                  f"user add ann:{PASSWORD}", "user grant-role ann own"):
        cluster.etcdctl(*words.split())
    cluster.enable_auth()
    token = cluster.post("/v3/auth/authenticate", {"name": "ann", "password": PASSWORD})[1]["token"]
    cluster.etcdctl("put", "mine/a", "1", user=f"ann:{PASSWORD}")
    before = cluster.etcdctl("get", "--prefix", "", "-w", "fields")

    faults = []
    for name, (path, wanted, *bodies) in CALLS.items():
        for body in bodies:
            for login, text in (token, wanted), ("", wanted if name in PUBLIC else "name is empty"):
                answer = first_answer(cluster, path, body, login)
                if text not in answer or b64(SECRET) in answer:
                    faults.append(f"{name} {body}, {'as ann' if login else 'anonymous'}: {answer}")
    streamed = cluster.try_etcdctl("get", "--stream", "--from-key", "mine/", user=f"ann:{PASSWORD}")
    if DENIED not in streamed.stderr or CANARY in streamed.stdout:
        faults.append(f"RangeStream: {streamed}")
    if cluster.etcdctl("get", "--prefix", "", "-w", "fields") != before:
        faults.append("a refused call has changed a key")
    return faults
