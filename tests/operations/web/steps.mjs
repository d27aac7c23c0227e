// What somebody does on the page, in headless Chromium: node steps.mjs STEP ORIGIN [ARGUMENT...]. Says `ok`, or throws.
import assert from "node:assert/strict";
import { content } from "./content.mjs";
import { becomes, browser, counts, fits, origin, page, problems, reads, shoot } from "./page.mjs";
import { views } from "./views.mjs";

const [step, , ...rest] = process.argv.slice(2);

async function run(command) {
  const line = page.getByLabel("Command", { exact: true });
  const before = await page.locator(".said .line").count();
  await line.fill(command);
  await line.press("Enter");
  await page.locator(".said .line").nth(before).waitFor();
  return page.locator(".said > div").nth(before).innerText();
}

const steps = {
  ...views,
  ...content,

  async login() {
    await page.goto(origin);
    for (const [password, then] of [["wrong", page.getByRole("alert").getByText(/Wrong user name or password/)], ["secret", page.getByRole("link", { name: "Console" })]]) {
      await page.getByLabel("User").fill("ann");
      await page.getByLabel("Password").fill(password);
      await page.getByRole("button", { name: "Log in" }).click();
      await then.waitFor();
      await shoot(`login-${password}`);
    }
  },
  async well() {
    await page.goto(origin);
    await page.getByRole("heading", { name: "The cluster is healthy" }).waitFor();
    await counts(page.getByRole("rowheader", { name: /^node \d/ }), 3, "nodes");
    await counts(page.getByText("no impact", { exact: true }), 3, "any node may go");
    await page.getByRole("link", { name: "Quorate" }).focus();
    for (const key of [...Array(4).fill("Tab"), "Enter"]) await page.keyboard.press(key);
    await page.getByLabel("Key pattern").waitFor();
    await page.goBack();
    await page.getByLabel("Cut off node 1").check();
    await page.getByText(/would stay fully available/).waitFor();
    await page.getByLabel("Cut off node 2").check();
    await reads(page.getByRole("row", { name: /^default/ }), /weak reads only\s+reads and writes/);
    await page.getByRole("button", { name: "Clear" }).click();
    await shoot("cluster");
    await fits("cluster");
    await page.getByRole("button", { name: "Dark" }).click();
    await shoot("cluster-dark");
  },

  async console() {
    await page.goto(`${origin}/#/console`);
    const set = await run(String.raw`SET "bin\x00\xff" "\x01\xfe"`);
    assert.match(set, /OK\s+linearizable by node \d · \d round trips? · on disk at nodes \d/);
    assert.match(await run("HSET cart apples 3 Äpfel 5"), /\(integer\) 2/);
    for (const c of ["RPUSH queue a b", "SADD tags x", "ZADD board 1.5 ada", "XADD log 1-1 level info", "SET session 7 EX 1000"]) await run(c);
    assert.match(await run("GET"), /wrong number of arguments/);
    await page.getByLabel("Read at").selectOption("local");
    assert.match(await becomes(() => run("GET session"), (said) => said.includes('"7"')), /"7"\s+(local|lease) by node \d/);
    const line = page.getByLabel("Command", { exact: true });
    await page.getByRole("log").waitFor();
    await line.fill("hgetal");
    await page.getByRole("option", { name: /^HGETALL/ }).waitFor();
    await line.press("Tab");
    assert.equal(await line.inputValue(), "HGETALL ");
    await line.fill("");
    await line.press("ArrowUp");
    assert.equal(await line.inputValue(), "GET session");
    await shoot("console");
    await fits("console");
  },

  async keys() {
    const values = { "bin\\x00\\xff": /\\x01\\xfe/, cart: /Äpfel\s+5/, queue: /0\s+a\s+1\s+b/, tags: /x/, board: /1\.5\s+ada/, log: /1-1\s+level=info/, session: /7/ };
    await page.goto(`${origin}/#/keys`);
    for (const [key, value] of Object.entries(values)) {
      await page.getByRole("button", { name: key, exact: true }).click();
      const shown = page.getByRole("region", { name: "Value" });
      await shown.getByText(/of memory/).waitFor();
      await shown.getByRole("heading", { name: key, exact: true }).waitFor();
      await page.waitForFunction(([r]) => new RegExp(r).test(document.querySelector("section.chosen").innerText), [value.source]);
    }
    await reads(page.getByRole("row", { name: /^session/ }), /string\s+1\d min/);
    await shoot("keys");
    await fits("keys");
    await page.getByRole("combobox", { name: "Type" }).selectOption("zset");
    await page.getByRole("button", { name: "cart", exact: true }).waitFor({ state: "detached" });
    await page.getByRole("button", { name: "board", exact: true }).waitFor();
    await page.getByLabel("Key pattern").fill("nosuch");
    await page.getByText("No key matches.").waitFor();
  },

  /** Keyspace `name` has leader=none, and was read within the last minute. */
  async leaderless(name) {
    await page.goto(origin);
    await page.getByRole("button", { name, exact: true }).click();
    await reads(page.getByRole("row", { name: new RegExp(`^${name}`) }), /linearizable/);
    await reads(page.getByRole("row", { name: /^default/ }), /lease/);
    const load = page.getByRole("region", { name: `Load of ${name}` });
    await reads(load, /reads at linearizable/);
    assert.doesNotMatch(await load.innerText(), /lease|follower/);
    const health = page.getByRole("region", { name: "Health" });
    await reads(health, /Nothing is wrong/);
    assert.doesNotMatch(await health.innerText(), /leader/);
    await page.locator(".cells i").last().hover();
    await reads(page.locator("p.looked"), new RegExp(`^${name}, group \\d+: leaderless;`));
  },

  /** Keyspace `name` has an observer, and a quota that is reached. */
  async rules(name) {
    await page.goto(origin);
    await page.getByRole("button", { name, exact: true }).click();
    await reads(page.getByRole("region", { name: `Load of ${name}` }), /observers=1 max-requests=1/);
    await reads(page.getByRole("region", { name: "Health" }), new RegExp(`keyspace ${name} reached the quota`));
    await page.locator(".cells i.observes").hover();
    await reads(page.locator("p.looked"), /observed by node \d/);
  },

  /** Keyspace `name` refuses SCAN. */
  async unlisted(name) {
    await page.goto(`${origin}/#/keys`);
    await page.getByRole("button", { name: "cart", exact: true }).waitFor();
    await page.getByRole("combobox", { name: "Keyspace" }).selectOption(name);
    await page.getByRole("alert").waitFor();
    assert.equal(await page.getByRole("region", { name: "Keys" }).getByRole("button").count(), 0, "keys of the previous keyspace");
  },

  /** Keyspace etcd is at revision 4 and compacted at 3, with two keys, a lease and an alarm. */
  async etcd(endpoints) {
    await page.goto(origin);
    await page.getByRole("button", { name: "etcd", exact: true }).click();
    const load = page.getByRole("region", { name: "Load of etcd" });
    await reads(load, /revision\s+compacted\s+keys\s+leases\s+watchers\s+4\s+3\s+2\s+1\s+0/i);
    await load.getByText(`etcd endpoints: ${endpoints.replaceAll(",", ", ")}`).waitFor();
    await reads(page.getByRole("region", { name: "Health" }), /keyspace etcd refuses writes/);
    assert.doesNotMatch(await page.locator("main").innerText(), /Nothing is wrong/);
    await shoot("etcd");
    await fits("etcd");
    await page.goto(`${origin}/#/keys`);
    await page.getByRole("combobox", { name: "Keyspace" }).selectOption("etcd");
    await page.getByRole("button", { name: "a", exact: true }).click();
    await reads(page.getByRole("region", { name: "Value" }), /the value/);
    await shoot("etcd-keys");
    await page.getByRole("link", { name: "Tree" }).click();
    await reads(page.getByRole("region", { name: "Keys" }), /^a\s+etcd\s+b\s+etcd\s+2 keys/);
  },

  /** Keyspace shop has an index, and a trigger whose function does not exist. */
  async derived() {
    await page.goto(origin);
    await page.getByRole("button", { name: "shop", exact: true }).click();
    await reads(page.getByRole("table", { name: "Consumers and indexes" }), /audit\s+trigger\s+retrying\s+numbers\s+index\s+ready/);
    await reads(page.getByRole("region", { name: "Health" }), /trigger audit keeps retrying/);
    await shoot("derived");
    await fits("derived");
  },

  /** Topic events has nine records in partition 1, of which a group has read two. Topic lone has one replica. */
  async topics() {
    await page.goto(origin);
    const topics = page.getByRole("region", { name: "Topics" });
    await reads(topics.getByRole("row", { name: /^events/ }), /available\s+[\d.]+\s+9\s+\d+ B\s+retention\.ms\s+2/);
    const events = page.getByRole("region", { name: "Topic events" });
    await reads(events.getByRole("table", { name: "Consumer groups" }), /<b>slow<\/b>\s+Empty\s+0\s+7\s+partition 1, by 7/);
    await reads(events.getByRole("table", { name: "Partitions" }), /1\s+node \d\s+0\s+9\s+\d+ B\s+retention\.ms/);
    await counts(page.getByText("topic:lone stops", { exact: true }), 1, "the node with the only replica");
    assert.doesNotMatch(await page.getByRole("region", { name: "Keyspaces" }).innerText(), /events/);
    await shoot("topics");
    await fits("topics");
    await topics.getByRole("button", { name: "lone" }).click();
    await page.getByRole("region", { name: "Topic lone" }).getByText("No consumer group has committed an offset.").waitFor();
    for (const node of [1, 2]) await page.getByLabel(`Cut off node ${node}`).check();
    await reads(topics.getByRole("row", { name: /^events/ }), /nothing\s+reads and writes/);
    await page.goto(`${origin}/#/keys`);
    await page.getByLabel("Key pattern").waitFor();
    assert.deepEqual(await page.getByRole("combobox", { name: "Keyspace" }).getByRole("option").allInnerTexts(), ["default"]);
  },

  /** The only replica of topic lone is down. */
  async leaderless_topic(holder) {
    await page.goto(origin);
    const topics = page.getByRole("region", { name: "Topics" });
    await reads(topics.getByRole("row", { name: /^lone/ }), /unavailable/);
    await topics.getByRole("button", { name: "lone" }).click();
    await reads(page.getByRole("region", { name: "Topic lone" }), /unknown\s+unknown\s+unknown/);
    await shoot("topic-down");
    await page.goto(`${origin}/#/nodes/${holder}`);
    await reads(page.getByRole("region", { name: "Partitions" }), /unavailable.*\sunknown\s+unknown/);
  },

  /** Service api has two valid instances, and 21 more services have one. Two keys are hot. */
  async traffic() {
    await page.goto(origin);
    const services = page.getByRole("region", { name: "Services" });
    await reads(services, /22 services[^]*api\s+2\s+1\s+<b>fra<\/b>:1, ams:1\s+hidden\s+1\s+0[^]*and 2 more/);
    await reads(page.getByRole("region", { name: "Service api" }), /10\.0\.0\.2:80\s+draining\s+1\s+ams\s+10\.0\.0\.1:80\s+up\s+3\s+<b>fra<\/b>/);
    await reads(page.getByRole("region", { name: "Hot keys" }), /<i>mine<\/i>\s+services\s+0\s+\d/);
    await shoot("traffic");
    await fits("traffic");
    await page.getByLabel("Filter services").fill("-19");
    await reads(page.getByRole("region", { name: "Service more-19" }), /10\.0\.0\.9:80\s+up/);
  },

  /** The same cluster. bob may read api and one hot key, and eve nothing. */
  async traffic_by_rules() {
    const services = page.getByRole("region", { name: "Services" });
    const hot = page.getByRole("region", { name: "Hot keys" });
    for (const [user, shown, unnamed] of [["bob", /^1 service\s[^]*api\s+2/, 1], ["eve", /Services are not shown: NOPERM/, 2]]) {
      await page.goto(origin);
      await page.getByLabel("User").fill(user);
      await page.getByLabel("Password").fill("secret");
      await page.getByRole("button", { name: "Log in" }).click();
      await reads(services, shown);
      await counts(hot.getByRole("row"), 3, "two hot keys and the header");
      await counts(hot.getByText("no right to read"), unnamed, `keys that ${user} may not read`);
      assert.doesNotMatch(await page.locator("main").innerText(), /hidden|theirs|more-/);
      await page.getByRole("button", { name: "Log out" }).click();
    }
  },

  /** This user may not run PTTL. */
  async expiry(user, password) {
    await page.goto(`${origin}/#/keys`);
    await page.getByLabel("User").fill(user);
    await page.getByLabel("Password").fill(password);
    await page.getByRole("button", { name: "Log in" }).click();
    await page.getByRole("button", { name: "session", exact: true }).click();
    assert.match(await page.getByRole("row", { name: /^session/ }).innerText(), /string\s+unknown/);
    await reads(page.getByRole("region", { name: "Value" }), /expiry unknown/);
    assert.doesNotMatch(await page.locator("main").innerText(), /NaN/);
  },

  /** One of three died. */
  async dead(node) {
    await page.goto(origin);
    await page.getByRole("heading", { name: "All keys are available, with reduced redundancy" }).waitFor();
    await page.getByText(new RegExp(`^Start node ${node} again on its directory`, "i")).waitFor();
    await page.getByText(new RegExp(`^node ${node} is down: its admin address accepts no connections`)).waitFor();
    await reads(page.getByRole("row", { name: new RegExp(`^Cut off node ${node}`) }), /silent|no answer/);
    await counts(page.getByText("no writes", { exact: true }), 2, "neither of the others may go");
    await shoot("dead");
    await fits("dead");
  },

  /** What docs/how-to/install.md promises: three nodes, of which one has died, and what to do is there to read. */
  async manual(user, password, node) {
    await page.goto(origin);
    await page.getByLabel("User").fill(user);
    await page.getByLabel("Password").fill(password);
    await page.getByRole("button", { name: "Log in" }).click();
    await page.getByRole("heading", { name: "All keys are available, with reduced redundancy" }).waitFor();
    await page.getByText(new RegExp(`^Start node ${node} again on its directory`, "i")).waitFor();
    await shoot("manual");
  },

  /** The page's own node dies: the process of this number. */
  async lost(pid) {
    await page.goto(origin);
    await page.getByRole("heading", { level: 1 }).waitFor();
    process.kill(Number(pid), "SIGKILL");
    const alert = page.getByRole("alert");
    await alert.getByText(/^No update from this node/).waitFor();
    await counts(alert.getByRole("link", { name: /^node \d$/ }), 2, "where else the page is");
    await reads(page.getByRole("region", { name: "Health" }), /^The cluster's state is unknown\s+Last known: \w/);
    await shoot("lost");
    await page.getByRole("link", { name: "Nodes", exact: true }).click();
    await reads(page.locator("header .state.trouble"), /state is unknown/);
  },
};

try {
  await steps[step](...rest);
  assert.deepEqual(problems, []);
  console.log("ok");
} catch (e) {
  await shoot(`${step}-failed`).catch(() => undefined);
  throw new Error(`${e.message}\n${problems.join("\n")}\n${(await page.locator("body").innerText().catch(() => "")).slice(0, 1500)}`);
} finally {
  await browser.close();
}
