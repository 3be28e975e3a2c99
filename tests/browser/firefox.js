// Runs a function in a page of a headless Firefox, which has a temporary profile and no network.
//
// Playwright cannot drive Debian's Firefox, so this file speaks Marionette, Firefox's own protocol. Each packet is its length
// in bytes, a colon, and JSON: [0, id, command, parameters] for a command, and [1, id, error, result] for its response.

const assert = require("node:assert/strict");
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { mkdtempSync, rmSync, writeFileSync } = require("node:fs");
const { connect } = require("node:net");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { createInterface } = require("node:readline");

const SCRIPT_MILLIS = 300_000;
const PREFERENCES = {
  "marionette.port": 0,
  "network.dns.disabled": true,
  "network.captive-portal-service.enabled": false,
  "network.connectivity-service.enabled": false,
  "datareporting.healthreport.uploadEnabled": false,
  "datareporting.policy.dataSubmissionEnabled": false,
  "datareporting.usage.uploadEnabled": false,
  "toolkit.telemetry.enabled": false,
};

async function* packetsOf(socket) {
  let rest = Buffer.alloc(0);
  for await (const chunk of socket) {
    rest = Buffer.concat([rest, chunk]);
    const start = rest.indexOf(":") + 1;
    // Only one command is open at a time, so no packet follows directly on another.
    if (start === 0 || rest.length < start + Number.parseInt(rest.toString(), 10)) continue;
    yield JSON.parse(rest.subarray(start).toString());
    rest = Buffer.alloc(0);
  }
  throw new Error("Firefox has closed the connection");
}

async function portOf(firefox) {
  for await (const line of createInterface(firefox.stdout)) {
    const [, port] = /Listening on port (\d+)/.exec(line) ?? [];
    if (port !== undefined) return Number(port);
  }
  throw new Error("Firefox has not started");
}

// Resolves with what `inPage` returns at this address.
async function inFirefox(address, inPage) {
  const profile = mkdtempSync(join(tmpdir(), "zonemq-firefox-"));
  const lines = Object.entries(PREFERENCES).map(([key, value]) => `user_pref("${key}", ${value});`);
  writeFileSync(join(profile, "user.js"), lines.join("\n"));
  const firefox = spawn(process.env.FIREFOX, ["--headless", "--marionette", "--profile", profile], {
    env: { ...process.env, HOME: profile, LD_LIBRARY_PATH: process.env.FIREFOX_LIBRARIES },
    stdio: ["ignore", "pipe", "ignore"],
  });
  const ended = once(firefox, "close");
  try {
    const socket = connect(await portOf(firefox), "127.0.0.1");
    firefox.stdout.resume();
    const packets = packetsOf(socket);
    // Firefox greets first.
    await packets.next();
    const command = async (name, parameters) => {
      const json = JSON.stringify([0, 0, `WebDriver:${name}`, parameters]);
      socket.write(`${Buffer.byteLength(json)}:${json}`);
      const [, , error, result] = (await packets.next()).value;
      assert.equal(error, null, error?.message);
      return result.value;
    };
    await command("NewSession", { timeouts: { script: SCRIPT_MILLIS } });
    await command("Navigate", { url: address });
    const result = await command("ExecuteScript", { script: `return (${inPage})()`, args: [] });
    await packets.return();
    return result;
  } finally {
    firefox.kill();
    await ended;
    rmSync(profile, { recursive: true, force: true });
  }
}

module.exports = { inFirefox };
