// A client that is told whom to trust by NODE_EXTRA_CA_CERTS, which Node reads when it starts.

const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { join } = require("node:path");
const { test } = require("node:test");

test("a client uses TLS with the environment that zonemq with sets", () => {
  const talk = ["with", "--", process.execPath, join(__dirname, "talk.js")];
  const env = { ...process.env, ZONEMQ_TLS: "auto" };
  const told = execFileSync(process.env.ZONEMQ_BIN, talk, { encoding: "utf8", env });
  assert.equal(told, "https: shoes\n");
});
