"""Q.PAILLIER, judged by python-paillier."""
import random
from pathlib import Path

from common import back_up, equal, judge, leader_of, replace_from, reshape

from lib.cluster import ROOT


def as_bytes(number):
    return number.to_bytes((number.bit_length() + 7) // 8, "big")


def exact_sum(site):
    paillier = judge("phe.paillier")
    public, private = paillier.generate_paillier_keypair(n_length=2048)
    keyspace = site.add_keyspace("votes", "partitions=hash:1")
    site.add_user("voter", "home=votes", "~*", "+q.paillier")
    amounts = []

    def add(count):
        client = site.library("voter", random.choice([n for n in site.nodes if n.serving()]))
        for _ in range(count):
            amounts.append(random.randrange(-10**30, 10**30))
            ciphertext = as_bytes(public.encrypt(amounts[-1]).ciphertext())
            equal(client.execute_command("Q.PAILLIER", "ADD", "total", ciphertext), len(amounts))

    def check():
        with site.connect("votes") as client:
            ciphertext = int.from_bytes(client.must("Q.PAILLIER", "GET", "total"), "big")
        equal(private.decrypt(paillier.EncryptedNumber(public, ciphertext)), sum(amounts))

    with site.connect("votes") as client:
        equal(client.call("Q.PAILLIER", "INIT", "total", as_bytes(public.n)), 1)
    check()
    add(5)
    victim = leader_of(keyspace)
    victim.kill9()
    check()
    add(5)
    site.restart_all()
    reshape(keyspace, "split")
    add(5)
    check()
    replace_from(site, back_up(site, "votes"), "votes")
    add(5)
    check()


def manual(site):
    judge("phe.paillier")
    page = Path(ROOT, "docs/how-to/encrypted-counters.md").read_text(encoding="utf-8")
    code = page.split("```python")[1].split("```")[0].replace("redis.Redis(retry=None)", "client")
    printed = []
    exec(code, {"client": site.library("admin", site.node(1)), "print": printed.append})  # noqa: S102
    equal(printed, [43])


CASES = [("python-paillier decrypts the exact sum through kills, a split and a restore", exact_sum),
         ("the manual's counter works as written", manual)]
