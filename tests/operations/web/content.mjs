// The steps of test_content.py. `html` and `svg` are stored payloads, which would open a dialog if they ran.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import http from "node:http";
import https from "node:https";
import { context, counts, origin, page, reads } from "./page.mjs";
import { link, logIn, logOut, look, main, open, region, visit } from "./user.mjs";

const button = (name, within = page) => within.getByRole("button", { name, exact: true });
const rows = (name) => region(name).getByRole("rowheader");
const choose = (label, value, within = page) => within.getByRole("combobox", { name: label, exact: true }).selectOption(value);
const type = (label, text) => page.getByRole("textbox", { name: label, exact: true }).fill(text);

async function showsAsText(name, payload) {
  await region(name).locator("pre").getByText(payload, { exact: true }).waitFor();
  assert.equal(await main.locator("img, svg, script, iframe, object").count(), 0);
}

async function downloaded(start) {
  const [download] = await Promise.all([page.waitForEvent("download"), start()]);
  return readFile(await download.path());
}

async function switchTo(user, password, path) {
  await logOut();
  await open(path, user, password);
}

const upload = (...files) => page.locator("input[type=file]").setInputFiles(files.map(([name, buffer]) => ({ name, buffer, mimeType: "text/plain" })));

export const content = {
  async buckets(password, html, svg) {
    await open("keys?keyspace=photos", "admin", password);
    await link("Browse its objects").click();
    await button("many/").click();
    await counts(rows("Objects"), 200, "objects of one page");
    await button("Show more objects").click();
    await button("200").click();
    await reads(region("Object"), /size\s+0 B[^]*\(empty\)/);
    await link("photos").click();
    await button("web/").click();
    for (const [name, payload] of [["a.svg", svg], ["page.html", html]]) {
      await button(name).click();
      await showsAsText("Object", payload);
      assert.equal(String(await downloaded(() => button("Download").click())), payload);
      await button("Create link").click();
      const shared = await context.request.get(await page.getByLabel("Link").inputValue());
      assert.deepEqual([await shared.text(), shared.headers()["content-disposition"], shared.headers()["content-type"]], [payload, "attachment", "application/octet-stream"]);
    }
    await look("buckets");

    const files = [["large.bin", randomBytes(11 << 20)], ["ä +%&#?.txt", Buffer.from("first")]];
    await upload(...files);
    await page.getByText("Uploaded 2 files.").waitFor();
    for (const file of files) {
      await upload(file);
      await page.getByRole("alert").getByText(`${file[0]} exists.`).waitFor();
    }
    files[1][1] = Buffer.from("second");
    await page.getByLabel("Replace existing objects").check();
    await upload(files[1]);
    await page.getByText("Uploaded 1 file.").waitFor();
    for (const [name, bytes] of files) {
      await button(name).click();
      await region("Object").getByRole("heading", { name }).waitFor();
      assert.ok(bytes.equals(await downloaded(() => button("Download").click())), name);
    }
    await button("Create link").click();
    assert.equal(await (await context.request.get(await page.getByLabel("Link").inputValue())).text(), "second");

    await switchTo("partial", password, "buckets?object=private");
    await reads(region("Object"), /No permission/);
    await button("web/").waitFor();
    await counts(rows("Objects"), 1, "what the user may list");
    await upload(files[1]);
    await reads(page.locator(".problem"), /^No permission/);
    await switchTo("viewer", password, "buckets");
    await reads(region("Objects"), /No permission/);
    await look("buckets-no-permission");
  },

  async records(password, html, svg) {
    await open("keys?keyspace=topic:orders", "admin", password);
    await link("Browse its records").click();
    await reads(region("Records"), /149\s+1\s.*"order": 149/);
    await region("Records").getByText('"order": 149').click();
    await reads(region("Record"), /\n {2}"id": 9223372036854775807/);
    await look("records");
    await choose("Partition", "0");
    for (const [offset, payload] of [["0", html], ["1", svg]]) {
      await button(offset).click();
      await showsAsText("Record", payload);
    }
    await choose("Partition", "1");
    await choose("Start at", "oldest");
    await button("0").waitFor();
    await counts(rows("Records"), 100, "records of one step");
    await button("Read newer records").click();
    await counts(rows("Records"), 150, "all records");
    await choose("Start at", "offset");
    await type("First offset", "148");
    await counts(rows("Records"), 2, "records from an offset");

    await visit("topics?partition=2&follow=1");
    await page.getByText("There are no records here yet.").waitFor();
    const other = await context.newPage();
    await other.goto(`${origin}/#/topics?show=produce`);
    await logIn("admin", password, other);
    await other.getByLabel("Key", { exact: true }).fill("order:7");
    await choose("Partition", "2", other);
    await other.getByLabel("Value").fill("zwölf");
    await other.getByLabel("Headers").fill("trace=a=b");
    await button("Produce record", other).click();
    await other.getByText("The record is in partition 2.").waitFor();
    await other.close();
    await region("Records").getByText("zwölf").click();
    await reads(region("Record"), /key\s+order:7[^]*header trace\s+a=b/);
    await link("Produce").click();
    await look("produce");

    await link("Consumer groups").click();
    await choose("Group", "billing");
    await button("Reset offsets").click();
    await reads(page.getByRole("table", { name: "Consumer groups" }), /billing.*\s153\s/);
    await choose("Partition", "1");
    await choose("Move to", "an offset");
    await type("Offset", "42");
    await button("Reset offsets").click();
    await reads(region("Reset offsets"), /1\s+42\s+42[^]*Reset the offsets of 1 partition/);
    await look("groups");
    await choose("Group", "busy");
    await button("Reset offsets").click();
    await reads(page.getByRole("alert"), /The group has members/);

    await switchTo("partial", password, "topics?partition=0");
    await counts(rows("Records"), 2, "records for a reader");
    await link("Produce").click();
    await button("Produce record").click();
    await reads(page.getByRole("alert"), /^No permission/);
    await link("Consumer groups").click();
    await button("Reset offsets").click();
    await reads(page.getByRole("alert"), /No permission: this user may not use the group/);
    await switchTo("viewer", password, "topics");
    await reads(region("Records"), /No permission/);
  },

  async revisions(password, html, svg, lease) {
    await open("keys?keyspace=etcd", "admin", password);
    await button("/app/page").waitFor();
    assert.deepEqual(await page.getByRole("combobox", { name: "Keyspace" }).getByRole("option").allInnerTexts(), ["default", "etcd"]);
    await link("etcd").click();
    await page.getByLabel("At revision").waitFor();
    await counts(rows("Keys"), 100, "keys of one page");
    await button("Show more keys").click();
    await counts(rows("Keys"), 113, "all keys");
    await type("Prefix", "/app/");
    await counts(rows("Keys"), 2, "keys with the prefix");
    await button(`/app/${html}`).waitFor();
    await button("/app/page").click();
    await showsAsText("Value", svg);
    await button("version 2").click();
    await showsAsText("Value", html);
    await page.getByText("Older versions have been compacted.").waitFor();
    await look("etcd-keys");
    await type("At revision", "3");
    await counts(rows("Keys"), 1, "keys of an earlier revision");
    await showsAsText("Value", html);
    await type("At revision", "2");
    await reads(region("Keys"), /has been compacted/);
    await link("Leases").click();
    await reads(region("Leases"), new RegExp(`${lease}\\s+60 min\\s+\\d+ min`));
    await look("etcd-leases");
    await link("/other/leader").click();
    await showsAsText("Value", "me");

    await switchTo("partial", password, "etcd");
    await reads(region("Keys"), /No permission[^]*Try a longer prefix/);
    await type("Prefix", "/app/");
    await button("/app/page").click();
    await showsAsText("Value", svg);
    await link("Leases").click();
    await reads(region("Leases"), /no permission/i);
    assert.doesNotMatch(await main.innerText(), /other\/leader/);
  },

  async safety(password, pid) {
    await open("safety", "viewer", password);
    await reads(region("Backups"), /hourly\s+healthy\s.* ago\s+off\s+60 min\s+7 days/);
    await reads(region("Archive of hourly"), /restorable/);
    await reads(region("Archive of hourly"), /the last moment before the drop of mistake/);
    await reads(region("Fault tolerance"), /topic:orders\s+1 node\s+2 nodes\s+0\s.* ago/);
    await look("safety");
    await link("Resources").click();
    await reads(region("Owners"), /topic:orders\s+[\d.]+ [KM]?B/);
    await look("resources");
    await page.getByLabel("Filter by owner").fill("etcd");
    await counts(rows("Owners"), 1, "owners that match");
    process.kill(Number(pid), "SIGKILL");
    await reads(region("Owners"), /The figures lack node 3/);
    await link("Safety").click();
    await reads(region("Fault tolerance"), /topic:orders\s+0 nodes.*no answer from node 3/);
    await look("safety-node-down");
  },

  /** The proxy has a name that the cluster does not know, serves the page under a path, and replaces Host. */
  async proxied(password) {
    const strays = [];
    const proxy = http.createServer((request, response) => {
      if (!request.url.startsWith("/ops/db")) return response.end(void strays.push(request.url));
      const options = { method: request.method, headers: { ...request.headers, host: new URL(origin).host }, rejectUnauthorized: false };
      request.pipe(https.request(new URL(request.url.slice("/ops/db".length) || "/", origin), options, (answer) => answer.pipe(response.writeHead(answer.statusCode, answer.headers))));
    }).listen(0, "127.0.0.1").unref();
    await once(proxy, "listening");
    const tab = await context.newPage();
    const stored = () => tab.evaluate(() => Object.values({ ...sessionStorage, ...localStorage }).join() + document.cookie);
    const statusFor = async (key) => (await context.request.get(`${origin}/v1/cluster`, { headers: { Authorization: `Session ${key}` } })).status();
    const place = `http://console.localhost:${proxy.address().port}/ops/db`;
    await tab.goto(`${place}/#/buckets`);
    await logIn("admin", password, tab);
    await button("private", tab).waitFor();
    assert.ok(!(await stored()).includes(password) && !(await stored()).includes(btoa(`admin:${password}`)));
    const { key } = JSON.parse(await stored());
    for (const [path, text] of [["/#/buckets", "private"], ["#/etcd", "/app/page"], ["/#/topics?partition=1", "149"]]) {
      await tab.goto(place + path);
      await tab.reload();
      await button(text, tab).waitFor();
    }
    assert.equal(await statusFor(key), 200);
    await Promise.all([tab.waitForResponse(/session\/end/), button("Log out", tab).click()]);
    assert.deepEqual([await statusFor(key), await stored()], [401, ""]);

    await logIn("viewer", password, tab);
    await tab.reload();
    await button("Log out", tab).waitFor();
    const changed = await context.request.post(`${origin}/v1/users/viewer`, { form: { word: "resetpass" }, headers: { Authorization: `Basic ${btoa(`admin:${password}`)}` } });
    assert.equal(changed.status(), 200);
    await tab.getByText("Your session has ended.").waitFor();
    assert.deepEqual([strays, await stored()], [[], ""]);
    proxy.closeAllConnections();
  },
};
