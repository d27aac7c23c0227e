// The browser tab that the steps share, and how they wait for the page.
import assert from "node:assert/strict";
import { chromium } from "playwright-core";

export const origin = process.argv[3];
const shots = process.env.SCREENSHOTS; // a directory: pictures for people to look at

const quiet = ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"];
export const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: quiet });
export const context = await browser.newContext({ viewport: { width: 1400, height: 900 }, colorScheme: "light", ignoreHTTPSErrors: origin.startsWith("https:") });
export const page = await context.newPage();
const WATCHDOG_MS = 120_000; // only a hang takes this long
page.setDefaultTimeout(WATCHDOG_MS);

export const problems = [];
page.on("request", (r) => {
  const to = new URL(r.url());
  if (to.protocol !== "data:" && to.origin !== origin) problems.push(`it asks elsewhere: ${r.url()}`);
});
page.on("pageerror", (e) => problems.push(`an error in the page: ${e.message}`));
page.on("dialog", (d) => problems.push(`stored content has run: ${d.message()}`) && d.dismiss());
page.on("console", (m) => {
  if (/Content Security Policy/.test(m.text())) problems.push(m.text());
});

export async function shoot(name) {
  if (shots) await page.screenshot({ path: `${shots}/${name}.png`, fullPage: true });
}

/** Without scrolling sideways, on a phone and on a wall. */
export async function fits(name) {
  for (const width of [360, 1600]) {
    await page.setViewportSize({ width, height: 800 });
    assert.equal(await becomes(() => page.evaluate(() => document.documentElement.scrollWidth), (w) => w === width), width, `${name} at ${width} pixels`);
    await shoot(`${name}-${width}`);
  }
  await page.setViewportSize({ width: 1400, height: 900 });
}

/** What is drawn may come in several steps. */
export async function becomes(ask, isRight) {
  for (let i = 0; i < WATCHDOG_MS / 100 && !isRight(await ask()); i++) await page.waitForTimeout(100);
  return ask();
}
export async function counts(found, wanted, what) { assert.equal(await becomes(() => found.count(), (n) => n === wanted), wanted, what); }
export async function reads(found, wanted) { assert.match(await becomes(() => found.innerText(), (text) => wanted.test(text)), wanted); }
