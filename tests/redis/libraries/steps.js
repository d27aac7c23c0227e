// What both JavaScript libraries are asked for: see run.py.
const check = (claim, what) => { if (!claim) throw new Error(what); };
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

// listen: subscribes to `news`, and hands over each message.
async function count(client, listen) {
  let heard = "";
  await listen((message) => { heard = message; });
  const hear = async (text) => {
    for (let i = 0; heard !== text; i++) {
      check(i < 2400, `the message ${text}`);
      await client.publish("news", text).catch(() => {});
      await pause(50);
    }
  };
  await hear("before");
  console.log("ready");

  let done = 0, failed = 0, back = false, left = 20;
  process.stdin.once("data", () => { back = true; });
  while (left > 0) {
    try {
      await client.incr("counter");
      done++;
      if (back) left--;
    } catch { failed++; }
    await pause(5);
  }
  await hear("after");
  console.log(`ok ${done} ${failed}`);
  process.exit(0);
}

module.exports = { check, count };
