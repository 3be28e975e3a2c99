// A real cluster on free ports, and a client of it. Everything goes when it is stopped.

const assert = require("node:assert/strict");
const { spawn, spawnSync } = require("node:child_process");
const { mkdtempSync, rmSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { after, before } = require("node:test");
const { closeQuiet, online, openAt } = require("./browser");

const PROGRAM = process.env.ZONEMQ_BIN;

class Cluster {
  constructor() {
    this.loads = [];
  }

  start(...options) {
    this.folder = mkdtempSync(join(tmpdir(), "zonemq-console-"));
    this.zonemq("up", "--port", "0", "--detach", ...options);
    this.nodes = JSON.parse(this.zonemq("status", "--json")).nodes;
  }

  zonemq(...words) {
    const done = spawnSync(PROGRAM, [...words, "--data", join(this.folder, "data")], { encoding: "utf8" });
    assert.equal(done.status, 0, `${words}: ${done.stdout}${done.stderr}`);
    return done.stdout;
  }

  status() {
    return JSON.parse(this.zonemq("status", "--json"));
  }

  // The leader of the cluster's own group.
  leader() {
    return this.status().diagnosis.groups[0].leader;
  }

  // A page of the console that has heard of the cluster.
  async open(address, { node = 1, ...options } = {}) {
    const page = await openAt(this.address(`/console#${address}`, node), options);
    await page.locator("#state", { hasText: "nodes respond" }).waitFor();
    return page;
  }

  // The browser reports each response that says that something is gone or unavailable.
  close(page, ...statuses) {
    page.complaints = page.complaints.filter((text) => !statuses.some((status) => text.includes(`status of ${status}`)));
    return closeQuiet(page, new URL(page.url()).origin);
  }

  async create(QueueName, Attributes = {}) {
    return (await this.sqs("CreateQueue", { QueueName, Attributes })).QueueUrl;
  }

  // The number of messages in a queue, as the SQS API tells it.
  async count(QueueUrl, region = undefined) {
    const { Attributes } = await this.sqs("GetQueueAttributes", { QueueUrl, AttributeNames: ["All"] }, region);
    return Number(Attributes.ApproximateNumberOfMessages) + Number(Attributes.ApproximateNumberOfMessagesNotVisible);
  }

  async sendAll(QueueUrl, messages) {
    for (let from = 0; from < messages.length; from += 10) {
      const Entries = messages.slice(from, from + 10).map((message, at) => ({ Id: String(at), ...message }));
      assert.deepEqual((await this.sqs("SendMessageBatch", { QueueUrl, Entries })).Failed ?? [], []);
    }
  }

  // A queue with a dead-letter queue NAME-dlq, to which these messages have been moved.
  async withDeadLetters(name, messages) {
    const [dead, fifo] = name.endsWith(".fifo") ? [name.replace(".fifo", "-dlq.fifo"), { FifoQueue: "true" }] : [`${name}-dlq`, {}];
    const graves = await this.create(dead, fifo);
    const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: `arn:aws:sqs:us-east-1:000000000000:${dead}`, maxReceiveCount: 1 });
    const QueueUrl = await this.create(name, { RedrivePolicy, ...fifo });
    for (const message of messages) {
      await this.sqs("SendMessage", { QueueUrl, ...message });
      for (const _ of [1, 2]) await this.sqs("ReceiveMessage", { QueueUrl, VisibilityTimeout: 0 });
    }
    return [QueueUrl, graves];
  }

  // Writes all lessons to a file.
  lecture(file) {
    const done = spawnSync(PROGRAM, ["learn", "--lecture", file], { encoding: "utf8" });
    assert.equal(done.status, 0, done.stderr);
  }

  address(path, node = 1) {
    return `http://${this.nodes[node - 1].api}${path}`;
  }

  async sqs(operation, parameters, region = undefined) {
    const signed = region && { Authorization: `AWS4-HMAC-SHA256 Credential=x/20260101/${region}/sqs/aws4_request, SignedHeaders=host, Signature=0` };
    const answer = await fetch(this.address("/"), {
      method: "POST",
      headers: { "Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": `AmazonSQS.${operation}`, ...signed },
      body: JSON.stringify(parameters),
    });
    const told = await answer.json();
    assert.ok(answer.ok, JSON.stringify(told));
    return told;
  }

  // Somebody uses the cluster meanwhile.
  load(seconds, clients = 4) {
    const words = ["bench", "mixed", "--clients", String(clients), "--duration", `${seconds}s`, "--data", join(this.folder, "data")];
    const load = spawn(PROGRAM, words, { stdio: "ignore" });
    this.loads.push(load);
    return new Promise((done) => load.on("exit", done));
  }

  stop() {
    for (const load of this.loads) load.kill("SIGKILL");
    this.zonemq("down");
    rmSync(this.folder, { recursive: true, force: true });
  }
}

// For a suite, by which it is called: a cluster from its first test to its last, and a browser that
// reaches it.
function clusterOfSuite(...options) {
  const cluster = new Cluster();
  before(async () => {
    cluster.start(...options);
    await online(true);
  });
  after(async () => {
    // First: it outlives whatever else fails.
    cluster.stop();
    await online(false);
  });
  return cluster;
}

module.exports = { Cluster, clusterOfSuite };
