#!/usr/bin/env python3
"""The generated reference pages are current, and what tools/reference.py reads from the source
holds for a running node. Ends with `N passed, N failed, N skipped`."""
import base64
import copy
import difflib
import http.client
import json
import re
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TESTS.parent / "tools"), str(TESTS)]
import reference  # noqa: E402
from lib.report import WATCHDOG, Failed, expect, run  # noqa: E402

RIGHTS = ("read", "metrics", "write", "users", "backup", "chaos", "logs")


def request(node, method, path, user=None):
    connection = http.client.HTTPConnection(node.host, node.admin_port, timeout=WATCHDOG)
    login = base64.b64encode(f"{user}:secret".encode()).decode()
    connection.request(method, path, headers={"Authorization": f"Basic {login}"} if user else {})
    response = connection.getresponse()
    answer = response.status, response.read().decode(errors="replace")
    connection.close()
    return answer


def page_is_current(page, wanted):
    found = page.read_text(encoding="utf-8")
    difference = list(difflib.unified_diff(found.splitlines(), wanted.splitlines(), n=0))
    expect(found == wanted, "\n".join(["run `make docs`", *difference[2:12]]))


def rows_need_their_text(notes):
    for section, name, generate in (
            ("cluster", "paused", lambda notes: reference.stored_settings("cluster", notes)),
            ("keyspace", "description", lambda notes: reference.stored_settings("keyspace", notes)),
            ("routes", "POST /v1/settings", reference.route_table),
            ("errors", "NOQUORUM", reference.error_parts),
            ("admin-errors", "UNSAFE", reference.error_parts)):
        fewer = copy.deepcopy(notes)
        del fewer[section][name]
        try:
            generate(fewer)
        except Failed as error:
            expect(name in str(error), f"without {name}: {error}")
        else:
            raise Failed(f"[{section}] may lack {name}")


def routes_are_those_of_the_node(node):
    listed = set(re.findall(r"^ +(?:GET|POST) +(/\S*)", request(node, "GET", "/nosuch")[1], re.M))
    documented = {route.path for route in reference.routes()}
    expect(listed == documented, f"these differ: {listed ^ documented}")


def rights_are_those_of_the_node(node):
    """Each route, as users with one right each. Parameters are missing, so little is changed."""
    with node.client() as client:
        for right in ("login", *RIGHTS):
            rules = ["-@all", "keyspace=*"] + ([f"+admin.{right}"] if right in RIGHTS else [])
            client.must("ACL", "SETUSER", right, "on", ">secret", *rules)
        client.must("ACL", "SETUSER", "default", "off")
    wrong, texts = [], reference.read_notes()["routes"]
    for route in reference.routes():
        path = route.path.replace("*", "nosuch")
        needs_two = "Also needs `+admin." in texts[f"{route.method} {route.path}"]
        for user in (None, "login", *RIGHTS):
            status, body = request(node, route.method, path, user)
            refused = status in (401, 403) and json.loads(body)["error"] in ("NOAUTH", "NOPERM")
            allowed = {"none", user, user and "login"} & {*route.rights}
            if refused == bool(allowed and not needs_two):
                wrong.append(f"{route.method} {route.path} as {user}: {status}")
    expect(not wrong, "\n".join(wrong))


def main(suite):
    notes = reference.read_notes()
    with reference.running_node(suite.dir) as node:
        for page, wanted in reference.generate(node, notes).items():
            with suite.case(f"{page.name} is current"):
                page_is_current(page, wanted)
        with suite.case("a setting, route or error without its text is noticed"):
            rows_need_their_text(notes)
        with suite.case("the documented routes are those that a node lists"):
            routes_are_those_of_the_node(node)
        with suite.case("each route admits exactly the documented rights"):
            rights_are_those_of_the_node(node)


if __name__ == "__main__":
    run("reference", main)
