"""The usual calls of python-etcd3 (gRPC) and of etcd3gw (the JSON gateway)."""
import os
from urllib.parse import urlsplit

import etcd3
import etcd3gw

ADDRESS = urlsplit(os.environ["ETCDCTL_ENDPOINTS"])


def over_grpc():
    client = etcd3.client(ADDRESS.hostname, ADDRESS.port, timeout=120)
    events, cancel = client.watch_prefix("py/")
    client.put("py/a", "1")
    assert client.put_if_not_exists("py/b", "2")
    assert not client.put_if_not_exists("py/b", "wrong")
    assert client.replace("py/a", "1", "3")
    assert [value for value, _ in client.get_prefix("py/", sort_order="descend")] == [b"2", b"3"]
    succeeded, replies = client.transaction(compare=[client.transactions.version("py/a") > 1],
                                            success=[client.transactions.get("py/a")], failure=[])
    assert succeeded and replies[0][0][0] == b"3"

    lease = client.lease(600)
    client.put("py/c", "4", lease=lease)
    assert lease.refresh()[0].TTL == 600 and list(lease.keys) == [b"py/c"]
    lease.revoke()
    assert client.get("py/c") == (None, None)
    assert [next(events).value for _ in range(5)] == [b"1", b"2", b"3", b"4", b""]
    cancel()

    with client.lock("py", ttl=600) as lock:
        assert lock.is_acquired()
    assert not lock.is_acquired()
    assert client.status().leader.id in [member.id for member in client.members]
    assert list(client.list_alarms()) == []
    client.compact(client.get("py/a")[1].mod_revision, physical=True)
    assert client.delete_prefix("py/").deleted == 2


def over_json():
    client = etcd3gw.client(ADDRESS.hostname, ADDRESS.port, api_path="/v3/")
    assert client.create("gw/a", "1") and not client.create("gw/a", "wrong")
    first = client.get("gw/a", metadata=True)[0][1]["mod_revision"]
    events, cancel = client.watch_prefix("gw/", start_revision=first)
    assert next(events)["kv"]["value"] == b"1"
    assert client.replace("gw/a", "1", "2")
    assert next(events)["kv"]["value"] == b"2"
    cancel()
    lease = client.lease(600)
    client.put("gw/b", "3", lease=lease)
    assert lease.refresh() == 600 and lease.keys() == [b"gw/b"]
    assert [value for value, _ in client.get_prefix("gw/")] == [b"2", b"3"]
    lease.revoke()
    assert client.get("gw/b") == []
    with client.lock("gw", ttl=600) as lock:
        assert lock.is_acquired() and not client.lock("gw").acquire()
    assert len(client.members()) == 3 and client.status()["version"].startswith("3.7")
    assert client.delete("gw/a")


if __name__ == "__main__":
    over_grpc()
    over_json()
    print("ok", flush=True)
