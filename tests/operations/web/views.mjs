// The steps of views.py. All users have the same password.
import assert from "node:assert/strict";
import { becomes, context, counts, origin, page, reads, shoot } from "./page.mjs";
import { link, logIn, logOut, look, main, open, region, visit } from "./user.mjs";

const item = (text) => page.getByRole("treeitem").filter({ has: page.getByText(text, { exact: true }) });

function recordRequests() {
  const requests = [];
  page.on("request", (r) => requests.push(r));
  return requests;
}

/** A node without a replica of the metadata service redirects, and Playwright would drop the credentials. */
async function post(path, password, form) {
  const send = (url) => context.request.post(url, { form, headers: { Authorization: `Basic ${btoa(`admin:${password}`)}` }, maxRedirects: 0 });
  const first = await send(origin + path);
  const answer = first.status() === 307 ? await send(first.headers().location) : first;
  assert.equal(answer.status(), 200, await answer.text());
}

async function shows(key, value) {
  await region("Value").getByRole("heading", { name: key, exact: true }).waitFor();
  await region("Value").getByText(value, { exact: true }).waitFor();
}

export const views = {
  async users(password, key, stored) {
    await open("users", "admin", password);
    const users = region("Users");
    const { id, secret } = JSON.parse(key);
    await reads(users, /<b>shop<\/b>\s+enabled\s+1 password[^]*operator, orders/);
    await reads(users, new RegExp(`clerk\\s+enabled[^]*access key ${id}`));
    await reads(users, /default\s+disabled/);
    await reads(region("Roles"), /orders\s+1\s+.*~x:\*/);
    const html = await main.innerHTML();
    const hidden = [password, secret, ...stored.match(/[\w+/]{32,}/g)];
    for (const text of hidden) assert.ok(text && !html.includes(text), `the page has ${text}`);
    await look("users");
    await page.getByLabel("Filter by name or rule").fill("ROLE=operator");
    await counts(users.getByRole("rowheader"), 2, "operators");
    await page.getByText("No role matches.").waitFor();
  },

  async keyspaces(password) {
    await open("keyspaces", "admin", password);
    await reads(region("Keyspaces"), /default\s+available\s+raft[^]*carts\s+available\s+ring[^]*flags\s+available\s+registers/);
    await look("keyspaces");
    await link("wide").press("Enter");
    await reads(region("Settings"), /stream-node-max-entries\s+9223372036854775807[^]*description\s+<i>a note<\/i>/);
    await counts(region("Partitions").getByRole("rowheader"), 12, "partitions");
    assert.equal(await page.evaluate(() => document.activeElement.tagName), "MAIN");
    await look("keyspace");
    await post("/v1/keyspaces/wide", password, { "max-connections": "777" });
    await reads(region("Settings"), /max-connections\s+777/);
    await page.goBack();
    await page.getByLabel("Filter by name").fill("ring");
    await counts(region("Keyspaces").getByRole("rowheader"), 1, "keyspaces of that engine");
    for (const [path, text] of [["keyspaces/%3Cb%3E", /no keyspace “<b>”/], ["nodes/9", /no node “9”/], ["history?node=9&range=x&to=y", /no node “9”/], ["%ff", /no view “%ff”/]]) {
      await visit(path);
      await reads(main, text);
    }
  },

  /** Keyspaces wide (hashed) and sorted (ranges) have 20,000 keys under bulk:, and ODD_KEYS. */
  async tree(password) {
    await open("keys?keyspace=sorted&as=tree", "admin", password);
    const requests = recordRequests();
    const scans = () => requests.map((r) => r.postData() ?? "").filter((body) => body.includes("SCAN"));
    const status = region("Keys").getByRole("status");
    await item("x:").waitFor(); // sorts after the 20,000
    assert.deepEqual((await page.locator('[aria-level="1"] .mono').allInnerTexts()).sort(), [
      "(empty name)", "<img src=x>:", "[x]:", String.raw`\\xff\\xff`, String.raw`\xef\xbb\xbfx:`, String.raw`\xff\xfe:`, String.raw`\xff\xff`, "a*:", "a?:", "ab:", "back\\:", "bulk:", "deep:", "x:"]);
    assert.ok(scans().length <= 3, `${scans().length} scans of an ordered keyspace`);
    await reads(item("a*:"), /1 key$/);
    await reads(item("bulk:"), /\d\+ keys$/);
    await item("bulk:").click();
    await item("1:").waitFor();
    await item("bulk:").press("ArrowLeft");
    await item("deep:").focus();
    for (const key of ["ArrowRight", "ArrowRight", "ArrowRight", "ArrowDown", "Enter"]) await page.keyboard.press(key);
    await shows("deep:er:est", "of deep:er:est");
    await reads(item("est"), /string/);
    await look("tree");
    await item(String.raw`\xff\xfe:`).click();
    await item(String.raw`\x00`).click();
    await page.reload(); // the URL names the binary key
    await shows(String.raw`\xff\xfe:\x00`, String.raw`of \xff\xfe:\x00`);
    await item("(empty name)").click();
    await shows("(empty name)", "of");

    await page.getByRole("combobox", { name: "Keyspace" }).selectOption("wide");
    await reads(status, /^2,\d\d\d keys seen so far\. There may be more/);
    await item("bulk:").click();
    await item("0:").click();
    await reads(item("0:"), /\d\+ keys/);
    assert.ok(await page.getByRole("treeitem").count() < 130, "rows of a large folder");
    await shoot("tree-hashed");
    const scanMore = async () => {
      await page.locator('[aria-level="3"]', { hasText: "Scan more" }).evaluateAll((rows) => rows[0]?.click());
      return item("0:").innerText();
    };
    await becomes(scanMore, (text) => !text.includes("+"));
    await reads(item("0:"), /10,000 keys/);
    for (const [pattern, found] of [[String.raw`a\*`, ["a*:"]], ["a?:*", ["a*:", "a?:", "ab:"]], [String.raw`\[x]`, ["[x]:"]], ["back\\", ["back\\:"]], [String.raw`\xfe`, [String.raw`\xff\xfe:`]]]) {
      await page.getByLabel("Key pattern").fill(pattern);
      const names = async () => (await page.locator(".tree .mono").allInnerTexts()).sort().join(" ");
      assert.equal(await becomes(names, (text) => text === found.join(" ")), found.join(" "), pattern);
    }
    await page.getByLabel("Delimiter").fill("er");
    await page.getByLabel("Key pattern").fill("deep");
    await item("deep:er").waitFor();

    // A folder whose name is a glob pattern continues its own scan.
    await visit("keys?keyspace=wide&as=tree&delimiter=k");
    await post("/v1/redis", password, { keyspace: "wide", user: "admin", password, requests: `MSET ${Array.from({ length: 300 }, (_, n) => `[b]ul*k${n} v`).join(" ")}\r\n` });
    await page.getByLabel("Type").selectOption("string");
    await item("[b]ul*k").click();
    await reads(item("[b]ul*k"), /\b300 keys/);

    // Q.SCAN cannot return a value of this size to the page.
    await post("/v1/redis", password, { keyspace: "sorted", user: "admin", password, requests: "SETRANGE a-large:1 5000000 v\r\n" });
    await visit("keys?keyspace=sorted&as=tree");
    await item("a-large:").waitFor();

    // This name does not fit into a request of the page.
    await visit("keys?keyspace=long");
    await reads(region("Keys"), /l{50000}\s+\?\s+unknown\s+short\s+string/);
  },

  async restricted(password) {
    await open("users", "viewer", password);
    await reads(page.getByRole("alert"), /No permission: user viewer may not do this: it needs \+admin\.users/);
    await look("no-permission");
    await visit("keys?keyspace=sorted&as=tree");
    await reads(page.getByRole("alert"), /No permission: NOPERM/);
    await visit("history");
    await reads(region("Processor"), /node 4 [\d.]+%/);
    await visit("nodes/3");
    await reads(region("Limits"), /times reached/);
    await logOut();

    await open("keys?keyspace=sorted&as=tree", "<b>shop</b>", password);
    await item("x:").waitFor();
    assert.deepEqual(await page.locator(".tree .mono").allInnerTexts(), ["x:"]);
    await reads(page.locator("header"), /<b>shop<\/b>/);
    await logOut();

    await logIn("clerk", password);
    await reads(page.getByRole("alert"), /No permission: .* \+admin\.read/);
    await link("Users").click();
    await reads(region("Users"), /viewer/);
    await link("Events").click();
    await page.getByRole("button", { name: "Log in as another user" }).click();
    await logIn("viewer", password);
    await region("Events").waitFor();
    await post("/v1/users/viewer", password, { word: "off" });
    await page.getByText(/or the user is disabled/).waitFor();
  },

  async logout(password) {
    const other = await context.newPage();
    await other.goto(origin);
    await logIn("admin", password, other);
    await page.clock.install();
    await open("keys?keyspace=sorted&pattern=deep&key=deep:er:est", "admin", password);
    await shows("deep:er:est", "of deep:er:est");
    const polled = page.waitForEvent("requestfinished", (r) => r.url().endsWith("/v1/survey"));
    await page.clock.pauseAt(Date.now() + 60_000); // no paint follows the logout, so the polls' timers outlive it
    await polled;
    await logOut();
    const requests = recordRequests();
    await page.clock.fastForward(60_000);
    await page.clock.resume();
    await other.getByText("You have logged out.").waitFor();
    await page.clock.runFor(60_000); // any poll would be due
    assert.doesNotMatch(page.url() + await page.locator("body").innerText(), /deep|admin/);
    assert.equal(await page.evaluate(() => localStorage.length + sessionStorage.length + document.cookie.length), 0);
    assert.deepEqual(requests.map((r) => r.url()), []);
    await shoot("logged-out");
    await visit("users");
    await page.reload();
    await page.getByRole("heading", { name: "Log in to Quorate" }).waitFor();
    for (const r of requests) assert.equal(await r.headerValue("authorization"), null);
  },

  /** Node 2 has 20 days of history, in which its disk filled by 0.24 GB a day. */
  async history(password) {
    await open("history", "admin", password);
    await reads(region("Processor"), /node 1 [\d.]+%[^]*node 4 [\d.]+%/);
    await page.getByRole("combobox", { name: "Node" }).selectOption("2");
    await link("60d").click();
    await reads(main, /A point covers 4 h/);
    assert.match(page.url(), /#\/history\?node=2&range=60d$/);
    await link("30d").click();
    await reads(main, /A point covers 2 h/);
    await look("history-30d");
    const chart = region("Requests").getByRole("slider");
    const read = () => chart.getAttribute("aria-valuetext");
    await chart.press("Home");
    assert.match(await becomes(read, (text) => text.endsWith("–")), /node 2 –$/);
    for (const steps of [13, 22]) { // 19 days ago is in the first page of the answer, and the last day in the last page
      for (let i = 0; i < steps; i++) await chart.press("Shift+ArrowRight");
      assert.match(await read(), /node 2 (\d{3}|1,\d{3})\/s$/);
    }
    const box = await chart.boundingBox();
    await page.mouse.move(box.x + box.width * 0.6, box.y + 60);
    await page.mouse.down();
    await page.mouse.move(box.x + box.width * 0.8, box.y + 60, { steps: 4 });
    await page.mouse.up();
    await reads(main, /A point covers \d\d min/);
    await page.getByRole("button", { name: "Reset zoom" }).click();
    await reads(main, /A point covers 2 h/);
    const charted = new Set();
    for (const charts of await page.getByLabel("Charts").getByRole("option").allInnerTexts()) {
      await visit(`history?charts=${charts}`);
      const names = await becomes(() => page.locator(".plots h2 small").allInnerTexts(), (all) => all.length && !charted.has(all[0]));
      for (const name of names) charted.add(name);
      await shoot(`history-${charts}`);
    }
    assert.equal(charted.size, 34, "all series but the four limits");
    await link("Nodes").click();
    await reads(region("Capacity forecast"), /node 1\s+disk\s+too little history[^]*node 2\s+disk\s+(\d+ (days|h|min)|over a year).*\s+246 MB/);
    await reads(region("Capacity forecast"), /Recommended nodes: \d+ \(now \d+; reason: [^]*No node should be removed/);
    await reads(region("Versions"), /^The cluster uses format level 4\.\s*$/);
    await reads(region("Cluster settings"), /moves-at-once/);
    await look("nodes");
    await link("node 2").click();
    await reads(region("Summary"), /release\s+\S*\s?\d+\.\d+/);
    await reads(region("Addresses"), /peer\s+127\.0\.0\.1:\d+/);
    await reads(region("Limits"), /cluster\.nodes\s+4 nodes/);
    await look("node");
  },

  /** This node is cut off from the others, and so lags behind a leader. */
  async fault(password, node) {
    await open("history", "admin", password);
    await reads(region("Chaos fault"), new RegExp(`a partition fault is active on node ${node} for another`));
    await reads(region("Replication lag"), /\d anomal/);
    await reads(region("Anomalies"), /node \d\s+replication-lag\s+[\d.]+ s/);
    await look("history");
    await page.getByRole("button", { name: "Dark" }).click();
    await visit(`history?from=${Date.now() - 90_000}&to=${Date.now()}`);
    await page.getByRole("button", { name: "Reset zoom" }).waitFor();
    await shoot("history-dark");
    await link("Nodes").click();
    await reads(region("Nodes"), new RegExp(`node ${node}\\s+partition fault`));
  },

  async events(password) {
    await open("events", "admin", password);
    const events = region("Events");
    await reads(events, /\d+ events[^]*\d\d:\d\d:\d\d\s+node \d\s+\w/);
    await look("events");
    await page.getByLabel("Filter events").fill("DRIFT corrected");
    await events.getByText("No event matches.").waitFor();
    await post("/v1/events", password, { drift: "41" });
    await reads(events, /objects=41/);
    await page.getByLabel("Follow").uncheck();
    await post("/v1/events", password, { drift: "42" });
    const more = page.getByRole("button", { name: "Show 1 new event" });
    await more.waitFor();
    assert.doesNotMatch(await events.innerText(), /objects=42/);
    await more.click();
    await reads(events, /objects=42[^]*objects=41/);
    await page.getByRole("combobox", { name: "Node" }).selectOption("3");
    await events.getByText("No event matches.").waitFor();
    assert.match(page.url(), /#\/events\?filter=DRIFT\+corrected&node=3$/);
  },

  async moves(password) {
    await open("", "admin", password);
    await reads(main, /Rebalancing\s+.*; about [\d.]+ \w+ left/);
    await shoot("moves");
  },

  /** Node 2 is killed while its history is shown. */
  async node_down(password, pid) {
    await open("history", "admin", password);
    await reads(region("Processor"), /node 2 [\d.]+%/);
    process.kill(Number(pid), "SIGKILL");
    await reads(main, /Node 2 is down or unreachable\. Its lines end with the last samples/);
    await reads(region("Processor"), /node 1 [\d.]+%\s*node 2 –/);
    await shoot("history-down");
    await visit("history?node=2");
    await reads(main, /Node 2 is down or unreachable\. The charts have no lines/);
    await visit("nodes");
    await reads(region("Capacity forecast"), /node 1\s+disk[^]*node 2\s+Node 2 is down/);
    await link("node 2").click();
    await reads(main, /Node 2 is down or unreachable\.[^]*peer\s+127/);
    await look("node-down");
    await link("Its events").click();
    await reads(region("Events"), /member is \w+ node=2/);
  },

  /** Only node 1 has been upgraded from format level 2. */
  async mixed(password) {
    await open("nodes", "admin", password);
    await reads(region("Versions"), /different releases\. The cluster uses format level 2\. Level 4 needs an upgrade of nodes 2 and 3/);
    await reads(region("Nodes"), /node 1\s+up\s+.*\d\.\d.*1 to 4[^]*node 2\s+up\s+an earlier release\s+1 to 2/);
    await reads(region("Capacity forecast"), /Node 2 runs an earlier release/);
    await look("mixed");
    await visit("history?range=7d");
    await reads(main, /Node 3 runs an earlier release[^]*No samples yet/);
    await shoot("history-empty");
  },

  async upgraded(password) {
    await open("nodes", "admin", password);
    await reads(region("Versions"), /^The cluster uses format level 2\. All nodes support level 4: quorate version raise/);
  },
};
