"""The file of --routes changes while clients are connected."""

import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from backends import Backend, connect, fetch, register, same
from lib.balancer import Proxy, free_port, is_listening
from lib.report import expect, wait_until


def routes_file(cluster):
    """routes change without a failed request, and a wrong file changes nothing"""
    kept, removed, added = (free_port(cluster) for _ in range(3))
    file = Path(cluster.dir, "routes")

    def write(*routes):
        lines = "".join(f"http 127.0.0.1:{route}\r\n" for route in routes)
        file.with_suffix(".new").write_text(f"\ufeff# a comment\n\n{lines}")
        file.with_suffix(".new").rename(file)

    def backend_of(client):
        client.request("GET", "/")
        response = client.getresponse()
        same((response.status, response.will_close), (200, False))
        return json.load(response)["port"]

    write(f"{kept}=blue", f"{removed}=blue")
    with Backend(cluster) as blue, Backend(cluster) as green, ThreadPoolExecutor() as pool:
        register(cluster, "blue", blue.server_port)
        register(cluster, "green", green.server_port)
        with Proxy(cluster, "--routes", file) as proxy, connect(kept) as client:
            waiting = [pool.submit(fetch, port, "/wait") for port in (kept, removed)]
            wait_until(lambda: len(blue.seen) == 2, "two requests are under way")
            for wrong, cause in ("1", "routes:5: "), (f"{blue.server_port}=blue", "cannot listen"):
                write(f"{kept}=green", f"{added}=green", wrong)
                proxy.wait_for(lambda text=cause: text in proxy.log(), "the file is refused")
                same(backend_of(client), blue.server_port)

            write(f"{kept}=green", f"{added}=blue")
            wait_until(lambda: backend_of(client) == green.server_port, "the new route")
            same(fetch(added)[0], 200)
            expect(not is_listening(removed), "the removed address is still open")
            blue.release.set()
            same([request.result()[0] for request in waiting], [200, 200])
            proxy.terminate()
            same(proxy.wait(), 0)


CASES = [routes_file]
