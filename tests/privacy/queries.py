"""Q.DP and Q.DATASET, judged by OpenDP's sampler and by a model of the bounded totals."""
import collections
import contextlib
import itertools
import json
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import redis
from common import (as_dict, back_up, equal, fails, first_group, judge, leader_of, refused,
                    replace_from, reshape, succeeds)

from lib.report import WATCHDOG, expect, wait_until

EXACT = 1_000_000  # the largest epsilon; noise is then not zero with a probability below e^-300
DRAWS, GROUPS = 100_000, 1000
QUERIES_MAX = 256  # of a node
# Two samples of one distribution exceed this with a probability below 10^-12, at 20 degrees of
# freedom or fewer.
CHI_SQUARE_MAX = 105


def make_clinic(site, name, *settings):
    keyspace = site.add_keyspace(name, *settings)
    site.add_user(f"{name}-analyst", f"home={name}", "+q.dp", "+select")
    with site.connect(name) as owner:
        owner.must("FT.CREATE", "visits", "PREFIX", 1, "visit:", "SCHEMA", "patient", "TAG",
                   "ward", "TAG", "age", "NUMERIC", "cost", "NUMERIC")
    return keyspace


def create(site, keyspace, name, *options):
    site.quorate("dp", "create", name, f"keyspace={keyspace}", "index=visits", "unit=patient",
                 *options)


def budget(client, name):
    return as_dict(client.must("Q.DP", "BUDGET", name))


# ---- Noise ----

def chi_square(a, b, scale):
    """Of two samples of one size. The tails beyond six scales, or ten steps, are one bin each."""
    edge = min(10, round(6 * scale))
    left, right = (collections.Counter(max(-edge, min(edge, x)) for x in each) for each in (a, b))
    return sum((left[k] - right[k]) ** 2 / (left[k] + right[k]) for k in left | right)


def opendp_noise(scale):
    dp = judge("opendp.prelude")
    dp.enable_features("contrib")
    space = dp.vector_domain(dp.atom_domain(T=int)), dp.l1_distance(T=int)
    return dp.m.make_laplace(*space, scale=scale)([0] * DRAWS)


def wrong_samplers(scale):
    def magnitude(of):
        return int(random.expovariate(1 / of))
    return {"zero counted twice": lambda: random.choice((-1, 1)) * magnitude(scale),
            "rounded floats": lambda: round(random.choice((-1, 1)) * random.expovariate(1 / scale)),
            "an epsilon 10% too large": lambda: magnitude(scale / 1.1) - magnitude(scale / 1.1)}


def noise(site):
    """No key matches, so each group's answer is a draw of the noise."""
    make_clinic(site, "empty", "partitions=hash:2")
    wards = "groups=ward:" + ",".join(map(str, range(GROUPS)))
    create(site, "empty", "one", wards, "epsilon=1000", "delay=1ms")
    create(site, "empty", "three", wards, "epsilon=1000", "delay=1ms", "max-rows=3",
           "bounds=cost:-2:1")
    with site.connect("empty", "empty-analyst") as analyst:
        for words, scale in ((("COUNT", "one", "*", "EPSILON", 1), 1.0),
                             (("SUM", "three", "*", "cost", "EPSILON", "2.7"), 6 / 2.7)):
            ours = [value for _ in range(DRAWS // GROUPS)
                    for value in analyst.must("Q.DP", *words, "GROUPBY", "ward")[1::2]]
            theirs = opendp_noise(scale)
            statistic = chi_square(ours, theirs, scale)
            print(f"    scale {scale:.2f}: chi-square {statistic:.1f}")
            expect(statistic < CHI_SQUARE_MAX, f"the noise differs from OpenDP's: {statistic:.0f}")
    theirs = opendp_noise(1.0)
    for name, draw in wrong_samplers(1.0).items():
        statistic = chi_square([draw() for _ in range(DRAWS)], theirs, 1.0)
        print(f"    {name}: chi-square {statistic:.0f}")
        expect(statistic > CHI_SQUARE_MAX, f"the test does not notice {name}")


# ---- Totals ----

def bounded_totals(shared):
    """A small --value-max makes pages of 2,048 rows. The rows of a patient are alike, so the
    random choice among them changes nothing."""
    with shared.another(1, "--value-max", "64KB") as site:
        keyspace = make_clinic(site.begin(), "clinic", "partitions=hash:3")
        patients = [(number, random.choice("abcx"), random.randrange(90),
                     random.randrange(-200, 900), random.randint(1, 6)) for number in range(1600)]
        patients.append((-1, "a", 70, 400, 2500))
        with site.connect("clinic") as owner:
            writes = [("HSET", f"visit:{number}:{i}", "patient", number, "ward", ward, "age", age,
                       "cost", cost)
                      for number, ward, age, cost, rows in patients for i in range(rows)]
            writes += [("HSET", "visit:nobody", "ward", "a", "age", 70, "cost", 9),
                       ("HSET", "visit:invalid", "patient", "p", "age", "old"),
                       ("SET", "visit:string", 1)]
            for at in range(0, len(writes), 500):
                owner.pipeline(writes[at:at + 500])
        for name in "abcd":
            create(site, "clinic", name, "max-rows=3", "bounds=cost:-100:500", "groups=ward:c,a,b",
                   f"epsilon={EXACT}", "delay=1ms")

        def total(value, matches=lambda ward, age: True):
            return sum(min(rows, 3) * value(cost) for _, ward, age, cost, rows in patients
                       if matches(ward, age))

        def clamp(cost):
            return max(-100, min(500, cost))

        def ask(*words):
            return json.loads(succeeds(site.command("clinic-analyst", "dp", *words,
                                                    f"epsilon={EXACT}", "--json")))

        equal(ask("count", "a", "*"), {"value": total(lambda _: 1)})
        equal(ask("count", "b", "-@age:[0 59]"),
              {"value": total(lambda _: 1, lambda _, a: a >= 60)})
        reshape(keyspace, "split")
        equal(ask("sum", "c", "*", "cost"), {"value": total(clamp)})
        equal(ask("sum", "d", "*", "cost", "group-by=ward")["groups"],
              {name: total(clamp, lambda ward, _, name=name: ward == name) for name in "cab"})


def sampled_rows(site):
    make_clinic(site, "sample", "partitions=hash:1")
    create(site, "sample", "d", "bounds=cost:0:19", "bounds=age:0:19", "groups=ward:a",
           f"epsilon={EXACT}", "delay=1ms")
    with site.connect("sample") as owner:
        owner.pipeline([("HSET", f"visit:{i}", "patient", 1, "cost", i) for i in range(20)])
        query = ("Q.DP", "SUM", "d", "*")
        kept = {owner.must(*query, "cost", "EPSILON", 10000, "ID", i) for i in range(20)}
        expect(len(kept) > 1 and kept <= set(range(20)), f"the kept rows are {kept}")
        for other in "age EPSILON 10000", "cost EPSILON 1", "cost EPSILON 10000 GROUPBY ward":
            refused(owner.call(*query, *other.split(), "ID", 0), "another query")


# ---- Budgets ----

class Race:
    """Fifty analysts, each of whom repeats a query under its ID until it has an outcome."""

    def __init__(self, site):
        self.site, self.answers, self.started = site, {}, itertools.count()
        self.permits, self.is_over = threading.Semaphore(0), False

    def attempt(self, query_id):
        """A list of the outcome, which is None for a spent budget. Empty: the node has failed."""
        if self.is_over:
            return [None]
        try:
            with self.site.library("race-analyst", random.choice(self.site.nodes)) as client:
                return [self.ask(client, query_id)]
        except (redis.RedisError, OSError) as error:
            if str(error).startswith("BUDGET the query needs"):
                return [None]
            expect(not str(error).startswith(("BUDGET", "there is no")), str(error))
            return []

    def outcome(self, query_id):
        return wait_until(lambda: self.attempt(query_id), f"an answer to {query_id}", every=0.2)[0]

    @staticmethod
    def ask(client, query_id):
        return client.execute_command("Q.DP", "SUM", "raced", "*", "cost", "EPSILON", "0.03",
                                      "ID", query_id)

    def analyst(self):
        while self.permits.acquire(timeout=WATCHDOG) and not self.is_over:
            query_id = next(self.started)
            answer = self.outcome(query_id)
            if answer is None:
                return
            self.answers[query_id] = answer

    def allow(self, queries, until_answered):
        self.permits.release(queries)
        wait_until(lambda: len(self.answers) >= until_answered, f"{until_answered} answers")


def racing_clients(site):
    keyspace = make_clinic(site, "race", "partitions=hash:2")
    create(site, "race", "raced", "bounds=cost:0:1000000", "epsilon=6.01", "delay=100ms")
    race = Race(site)
    with ThreadPoolExecutor(50) as pool:
        analysts = [pool.submit(race.analyst) for _ in range(50)]
        try:
            victim = leader_of(keyspace)
            race.allow(60, 5)
            victim.kill9()
            race.allow(60, 65)
            site.restart_all()
            race.permits.release(1000)
            for analyst in analysts:
                analyst.result()
        finally:
            race.is_over = True
            race.permits.release(50)
    equal(len(race.answers), 200)
    with site.connect("race", "race-analyst") as client:
        left = budget(client, "raced")
    equal((left["spent"], left["remaining"], left["queries"]), ("6", "0.01", 200))
    with site.library("race-analyst", site.node(2)) as client:
        equal({query_id: race.ask(client, query_id) for query_id in race.answers}, race.answers)


def refusals(site):
    make_clinic(site, "rules")
    site.add_user("colleague", "home=rules", "+q.dp")
    site.add_user("clerk", "home=rules", "+q.dataset", "~visit:1*")
    create(site, "rules", "d", "bounds=cost:0:9", "epsilon=3", "per-user=2", "delay=300ms")
    with site.connect("rules", "rules-analyst") as analyst, site.connect("rules") as owner, \
            site.connect("rules", "colleague") as colleague, \
            site.connect("rules", "clerk") as clerk:
        for line, text in (("COUNT d * EPSILON 0", "EPSILON needs"),
                           ("COUNT d * EPSILON -1", "EPSILON needs"),
                           ("COUNT d * EPSILON 0.0000001", "EPSILON needs"),
                           ("COUNT d * ID 1", "needs EPSILON"),
                           ("COUNT d * EPSILON 1 EPSILON 1", "syntax"),
                           ("COUNT d @age:[1 EPSILON 1", "ERR"),
                           ("COUNT d * EPSILON 1 GROUPBY ward", "no groups"),
                           ("SUM d * age EPSILON 1", "no bounds"),
                           ("COUNT e * EPSILON 1", "no data set"),
                           ("COUNT d * EPSILON 2.5", "this user has 2 left")):
            refused(analyst.call("Q.DP", *line.split()), text)
        for line in ("DBSIZE", "INFO", "FT.INFO visits", "FT.SEARCH visits *", "SCAN 0",
                     "Q.DATASET SET d epsilon=9", "Q.DATASET DROP d", "Q.DATASET LIST"):
            refused(analyst.call(*line.split()), "NOPERM")
        refused(clerk.call("Q.DATASET", "SET", "d", "epsilon=9"), "NOPERM")
        refused(owner.call("Q.DATASET", "GRANT", "d", 1, 1, 1), "only the nodes")
        for options, text in (("epsilon=1", "index= and unit="),
                              ("index=visits unit=patient", "epsilon="),
                              ("index=visits unit=name epsilon=1", "no field 'name'"),
                              ("index=other unit=patient epsilon=1", "no such index"),
                              ("index=visits unit=patient epsilon=1 delay=2m", "delay=")):
            refused(owner.call("Q.DATASET", "CREATE", "e", *options.split()), text)
        equal(budget(analyst, "d")["spent"], "0")
        began = time.monotonic()
        analyst.must("Q.DP", "COUNT", "d", "*", "EPSILON", 2, "ID", "q")
        expect(time.monotonic() - began >= 0.3, "the reply came before the delay")
        refused(analyst.call("Q.DP", "COUNT", "d", "ann", "EPSILON", 2, "ID", "q"), "another")
        refused(colleague.call("Q.DP", "COUNT", "d", "*", "EPSILON", 2, "ID", "q"), "has 1 left")
        colleague.must("Q.DP", "COUNT", "d", "*", "EPSILON", 1)
        expect("has spent its privacy budget" in site.status(), site.status())
        expect(any('quorate_dp_epsilon_remaining{keyspace="rules",dataset="d"} 0\n' in n.metrics()
                   for n in site.nodes), "no metric shows the budget")
        site.quorate("dp", "set", "d", "keyspace=rules", "epsilon=4")
        left = budget(colleague, "d")
        equal((left["remaining"], left["per-user"], left["user-spent"]), ("1", "2", "1"))


def no_refund(site):
    keyspace = make_clinic(site, "kept", "partitions=hash:1")
    options = ("epsilon=2", "delay=1ms")
    create(site, "kept", "d", *options)
    folder = back_up(site, "kept")
    query = ("Q.DP", "COUNT", "d", "*", "EPSILON", 1)
    with site.connect("kept", "kept-analyst") as analyst, site.connect("kept") as owner:
        analyst.must(*query)
        for verb in "split", "merge":
            reshape(keyspace, verb)
            equal(budget(analyst, "d")["spent"], "1")
        owner.must("FLUSHALL")
        site.quorate("restore", folder, "kept")
        analyst.must(*query)
        refused(analyst.call(*query), "has 0 left")
    replace_from(site, folder, "kept")
    with site.connect("kept", "kept-analyst") as analyst:
        refused(analyst.call(*query), "locked")
        fails(site.command("admin", "dp", "create", "d", "keyspace=kept", "index=visits",
                           "unit=patient", *options), "another data set")
        refused(analyst.call(*query), "locked")
        expect("data set d is locked" in site.status(), site.status())
        site.quorate("dp", "set", "d", "keyspace=kept", "epsilon=1")
        analyst.must(*query)
        refused(analyst.call(*query), "has 0 left")
        site.quorate("dp", "drop", "d", "keyspace=kept")
        refused(analyst.call(*query), "no data set")


def accepted_loss(shared):
    with shared.another(1) as site:
        make_clinic(site.begin(), "lossy")
        create(site, "lossy", "d", "epsilon=1", "delay=1ms")
        query = ("Q.DP", "COUNT", "d", "*", "EPSILON", 1)
        with site.connect("lossy") as owner:
            owner.must("Q.SUM", "OPEN", "r", "LENGTH", 1, "MIN", 2)
            owner.must("Q.SUM", "ADD", "r", bytes(8))
        site.node(1).terminate()
        site.start()
        with site.connect("lossy") as owner:
            owner.must(*query)
        site.lose_log()
        with site.connect("lossy") as owner:
            refused(owner.call(*query), "locked")
            equal(owner.call("Q.SUM", "INFO"), [])


def earlier_recovery(shared):
    """Each new leader looks for a loss that the partition has not recorded."""
    with shared.another(1) as site:
        keyspace = make_clinic(site.begin(), "volatile", "partitions=hash:1", "durability=memory")

        def restart():
            site.node(1).terminate()
            site.start()
            leader_of(keyspace)

        def crash():
            group = str(first_group(keyspace)["id"])
            site.restart_all()
            wait_until(lambda: not site.command("admin", "group", "recover", group,
                                                "--accept-loss").returncode, "a recovery", 0.3)
            leader_of(keyspace)

        def states():
            with site.connect("volatile") as owner:
                rounds = [as_dict(row)["contributors"] for row in owner.must("Q.SUM", "INFO")]
                return budget(owner, "d")["state"], rounds

        restart()
        crash()
        create(site, "volatile", "d", "epsilon=1", "delay=1ms")
        restart()
        equal(states(), ("open", []))
        with site.connect("volatile") as owner:
            owner.must("Q.SUM", "OPEN", "r", "LENGTH", 1, "MIN", 2)
            owner.must("Q.SUM", "ADD", "r", bytes(8))
        for verb in "split", "merge":
            reshape(keyspace, verb)
            restart()
            equal(states(), ("open", [1]))
        crash()
        equal(states(), ("locked", []))


# ---- What a data set stands on ----

def changed_index(site):
    site.add_keyspace("json", "partitions=hash:2")
    query = ("Q.DP", "SUM", "d", "*", "cost", "EPSILON", EXACT // 4)

    def define(unit):
        owner.call("FT.DROPINDEX", "visits")
        owner.must("FT.CREATE", "visits", "ON", "JSON", "SCHEMA", unit, "AS", "patient", "NUMERIC",
                   "$.cost", "AS", "cost", "NUMERIC")

    with site.connect("json") as owner:
        for visit in range(5):
            owner.must("JSON.SET", visit, "$", json.dumps({"who": 7, "visit": visit, "cost": -3}))
        define("$.who")
        create(site, "json", "d", "max-rows=2", "bounds=cost:-2:-1", f"epsilon={EXACT}",
               "delay=1ms")
        equal(owner.must(*query), -4)
        define("$.visit")
        refused(owner.call(*query), "no longer reads '$.who'")
        define("$.who")
        equal(owner.must(*query), -4)
        equal(budget(owner, "d")["queries"], 2)


def spec_and_survey(shared):
    with shared.another(1) as site:
        make_clinic(site.begin(), "listed")
        create(site, "listed", "d", "epsilon=1")
        file = Path(site.dir, "cluster.yaml")
        file.write_text("version: 1\nkeyspaces: {listed: {replicas: 1}}\n", encoding="ascii")
        fails(site.command("admin", "apply", "-f", str(file), "--prune"), "data set d needs", 2)
        with site.connect("listed") as owner:
            equal(len(owner.must("FT._LIST")), 1)
            owner.must("Q.SUM", "OPEN", "r", "LENGTH", 1, "MIN", 2)
        for member, name, kind in ("datasets", "d", "data set"), ("rounds", "r", "round"):
            row = {"keyspace": "listed", "name": name, "type": kind, "state": "open"}
            wait_until(lambda m=member, row=row: site.ask("/v1/survey")[m] == [row], member)
        site.quorate("dp", "drop", "d", "keyspace=listed")
        succeeds(site.command("admin", "apply", "-f", str(file), "--prune"))


def too_many_queries(shared):
    with shared.another(1) as site, contextlib.ExitStack() as stack:
        make_clinic(site.begin(), "busy")
        create(site, "busy", "d", "epsilon=1000", "delay=1m")
        query = ("Q.DP", "COUNT", "d", "*", "EPSILON", 1)
        owner, *others = (stack.enter_context(site.connect("busy")) for _ in range(1 + QUERIES_MAX))
        for client in others:
            client.send(*query)
        wait_until(lambda: budget(owner, "d")["queries"] == QUERIES_MAX, "all are charged")
        stack.close()
        with site.connect("busy") as late:
            refused(late.call(*query), "nothing was charged")


CASES = [
    ("the noise passes a chi-square test against OpenDP's, and wrong samplers fail it", noise),
    ("totals obey the row limit, bounds and groups, over pages and a split", bounded_totals),
    ("each query keeps other rows of a unit, and an ID belongs to one query", sampled_rows),
    ("50 racing clients spend exactly the budget through kills; retries are free", racing_clients),
    ("a refused query is not charged, and an analyst has no other way to the data", refusals),
    ("no split, merge, flush or restore returns spent budget", no_refund),
    ("an accepted loss of the log locks budgets and drops unreleased rounds", accepted_loss),
    ("a recovery of the group affects only earlier budgets and shares", earlier_recovery),
    ("a new index cannot change the unit of a data set", changed_index),
    ("spec and the survey name data sets, and --prune keeps their index", spec_and_survey),
    ("a node limits its queries, also those of closed connections", too_many_queries),
]
