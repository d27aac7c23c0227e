// The usual calls of the npm package etcd3.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const { Etcd3, EtcdLockFailedError } = require("etcd3");

const client = new Etcd3({ hosts: process.env.ETCDCTL_ENDPOINTS });

async function keys() {
  const app = client.namespace("js/");
  await app.put("a").value("1");
  await app.put("b").value("2");
  assert.deepEqual(await app.getAll().strings(), { a: "1", b: "2" });
  assert.deepEqual(await app.getAll().sort("Key", "Descend").limit(1).keys(), ["b"]);
  const swap = await client.if("js/a", "Value", "==", "1").then(client.put("js/a").value("0")).commit();
  assert.ok(swap.succeeded);
  const increment = () => client.stm({ retries: 100 })
    .transact(async (tx) => tx.put("js/a").value(await tx.get("js/a").number() + 1));
  await Promise.all([increment(), increment(), increment()]);
  assert.equal(await app.get("a").number(), 3);
  assert.equal((await app.delete().all()).deleted, "2");
}

async function watchAndLease() {
  const watcher = await client.watch().prefix("js/").withPreviousKV().create();
  const [put, deleted] = [once(watcher, "put"), once(watcher, "delete")];
  const lease = client.lease(600);
  await lease.put("js/leased").value("here");
  assert.equal((await put)[0].value.toString(), "here");
  assert.equal((await lease.keepaliveOnce()).TTL, "600");
  await lease.revoke();
  assert.equal((await deleted)[1].value.toString(), "here");
  await watcher.cancel();
}

async function lockAndElection() {
  const lock = await client.lock("js-lock").ttl(600).acquire();
  await assert.rejects(client.lock("js-lock").acquire(), EtcdLockFailedError);
  await lock.release();
  assert.equal(await client.lock("js-lock").do(() => "held"), "held");

  const election = client.election("js-election", 600);
  const first = election.campaign("first");
  await once(first, "elected");
  const second = election.campaign("second");
  const elected = once(second, "elected");
  const observer = await election.observe();
  assert.equal(observer.leader(), "first");
  const changed = once(observer, "change");
  await first.resign();
  await elected;
  await changed;
  if (observer.leader() !== "second") assert.deepEqual(await once(observer, "change"), ["second"]);
  await observer.cancel();
  await second.resign();
}

keys().then(watchAndLease).then(lockAndElection).then(() => {
  console.log("ok");
  client.close();
});
