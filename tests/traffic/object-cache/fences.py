"""Writes that race with the creation or the drop of a link."""
import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

from lib.patience import administer
from lib.report import Failed, expect, wait_until
from lib.s3 import MIB, data, names, read, same


def create(pair, bucket, cache):
    """False: the link is refused, because the bucket has an object."""
    try:
        pair.edge.quorate("link", "create", cache, f"from={pair.url(bucket)}", "mode=cache",
                          "credentials=link")
    except Failed as error:
        expect("without objects" in str(error), str(error))
        return False
    return True


def begin_put(cluster, node, target, body):
    """All but the last byte is sent."""
    connection = cluster.s3_connection(node)
    headers = cluster.sign("PUT", target, {"Content-Length": str(len(body))}, node)
    connection.request("PUT", target, body[:-1], headers)
    return contextlib.closing(connection)


def slow_write(pair):
    edge, body = pair.edge, data(2 * MIB)
    bucket, cache = pair.source.bucket("slow"), edge.bucket("slow-edge")
    edge.wait_for_map()
    before = edge.total("s3_received_bytes_total")
    with begin_put(edge, edge.node(2), f"/{cache}/k", body) as connection:
        wait_until(lambda: edge.total("s3_received_bytes_total") >= before + len(body) - 1,
                   "the node stores the body")
        expect(create(pair, bucket, cache), "the link is refused")
        connection.send(body[-1:])
        same(connection.getresponse().status, 503)
    same(names(pair.source.s3(), bucket), [])
    edge.quorate("link", "drop", cache)
    same(names(edge.s3(), cache), [])


def racing_writes(pair):
    """Each round moves the writes towards the moment at which the link takes the bucket."""
    edge, origin, s3 = pair.edge, pair.source.s3(), pair.edge.s3()
    bucket, cache = pair.source.bucket("racing"), edge.bucket("racing-edge")
    edge.wait_for_map()
    early, late = 0, 1

    def put(node, delay):
        time.sleep(delay)  # the round's input; every outcome of the race is checked
        return edge.raw("PUT", f"/{cache}/{node.id}", b"own", at=node).status

    for _ in range(8):
        delay = (early + late) / 2
        with ThreadPoolExecutor(len(edge.nodes)) as pool:
            puts = {str(node.id): pool.submit(put, node, delay) for node in edge.nodes}
            is_linked = create(pair, bucket, cache)
        statuses = {key: future.result() for key, future in puts.items()}
        expect(set(statuses.values()) <= {200, 503}, str(statuses))
        written = [key for key, status in statuses.items() if status == 200]
        if is_linked:
            edge.quorate("link", "drop", cache)
        same((names(origin, bucket), names(s3, cache)),
             (written, []) if is_linked else ([], written), "the names on both sides")
        for key in written:
            s3.delete_object(Bucket=cache, Key=key)
            origin.delete_object(Bucket=bucket, Key=key)
        early, late = (early, delay) if is_linked else (delay, late)


def missed_drop(pair):
    """The requests wait at a paused node, which reads them with its old map."""
    edge, origin = pair.edge, pair.source.s3()
    bucket, node = pair.source.bucket("missed"), edge.node(3)
    origin.put_object(Bucket=bucket, Key="k", Body=b"source")
    cache = pair.link(bucket)
    requests = [("DELETE", f"/{cache}/k"), ("GET", f"/{cache}/k"), ("GET", f"/{cache}")]
    with contextlib.ExitStack() as stack:
        connections = {request: stack.enter_context(contextlib.closing(edge.s3_connection(node)))
                       for request in requests}
        for connection in connections.values():
            connection.connect()
        node.pause()
        administer(edge, "link", "drop", cache)
        wait_until(lambda: edge.raw("HEAD", f"/{cache}/k").headers["x-quorate-cache"] is None
                   and not pair.status(cache), "the link is dropped", every=0.1)
        for (method, target), connection in connections.items():
            connection.request(method, target, None, edge.sign(method, target, at=node))
        node.resume()
        for request, connection in connections.items():
            body = connection.getresponse().read()
            expect(body != b"source" and b"<Key>k<" not in body, f"{request} reads the source")
    same(read(origin, bucket, "k"), b"source")


CASES = [
    ("a write that began before link create is refused, and leaves nothing", slow_write),
    ("a write that races with link create stops the link or reaches the source", racing_writes),
    ("a node that has missed link drop sends nothing to the source", missed_drop),
]
