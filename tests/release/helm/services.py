"""What cluster DNS, kube-proxy, load balancers and ExternalDNS do, from the Services and the
endpoints that the real controller writes. A name server is a directory with a file `hosts`."""
import contextlib
import itertools
import socket
import threading

from lib.namespaces import must
from plane import API_SERVICE, CORE, MACHINES

SLICES = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
EXTERNAL_NAME = "external-dns.alpha.kubernetes.io/hostname"


def in_background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


def relay(client, endpoint):
    with client, contextlib.suppress(OSError), socket.create_connection(endpoint) as server:
        in_background(copy, client, server)
        copy(server, client)


def write_hosts(folder, addresses):
    rows = [f"{address} {name}\n" for name, address in addresses.items()]
    (folder / "next").write_text("".join(["127.0.0.1 localhost\n", *rows]))
    (folder / "next").rename(folder / "hosts")


class Services:
    """A load balancer has the address of its Service."""

    def __init__(self, plane, network):
        self.plane = plane
        self.inside, self.outside = plane.dir / "dns-inside", plane.dir / "dns-outside"
        self.inside.mkdir()
        self.outside.mkdir()
        self.more_outside_names = {}  # to the names of Services
        self.listeners = {}
        self.endpoints = {}  # both by address and port
        must("ip", "route", "replace", "local", "10.0.0.0/16", "dev", "lo")
        for host in network.nodes:
            network.inside(host, "ip", "route", "replace", "10.0.0.0/16", "via",
                           network.address(254))

    def serve(self, place):
        for turn in itertools.count():
            try:
                client, _ = self.listeners[place].accept()
            except OSError:
                return
            if endpoints := self.endpoints.get(place):
                in_background(relay, client, endpoints[turn % len(endpoints)])
            else:
                client.close()

    def follow(self):
        services = self.plane.items(f"{CORE}/services")
        inside, outside, endpoints = {}, {}, {API_SERVICE: [("127.0.0.1", self.plane.port)]}
        for piece in self.plane.items(SLICES).values():
            name = piece["metadata"]["labels"]["kubernetes.io/service-name"]
            if name not in services:
                continue
            spec = services[name]["spec"]
            ready = [row for row in piece["endpoints"] or [] if row["conditions"]["ready"]]
            if spec["clusterIP"] == "None":
                inside |= {f"{row['hostname']}.{name}.default.svc": row["addresses"][0]
                           for row in ready}
                continue
            for port in spec["ports"]:
                places = [(spec["clusterIP"], port["port"])]
                if spec["type"] == "NodePort":
                    places += [(address, port["nodePort"]) for address in MACHINES.values()]
                for place in places:
                    endpoints.setdefault(place, []).extend(
                        (row["addresses"][0], port["targetPort"]) for row in ready)
        for name, service in services.items():
            if (address := service["spec"]["clusterIP"]) != "None":
                inside[f"{name}.default.svc"] = address
            if service["spec"]["type"] == "LoadBalancer":
                outside[service["metadata"]["annotations"][EXTERNAL_NAME]] = address
                self.publish_address(service, address)
        outside |= {host: services[name]["spec"]["clusterIP"]
                    for host, name in self.more_outside_names.items()}
        self.endpoints = endpoints
        for place in endpoints.keys() - self.listeners.keys():
            self.listeners[place] = socket.create_server(place)
            in_background(self.serve, place)
        write_hosts(self.inside, inside)
        write_hosts(self.outside, outside)

    def publish_address(self, service, address):
        if not service["status"]["loadBalancer"]:
            self.plane.request("PATCH", f"{CORE}/services/{service['metadata']['name']}/status",
                               {"status": {"loadBalancer": {"ingress": [{"ip": address}]}}})

    def close(self):
        for listener in self.listeners.values():
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()
