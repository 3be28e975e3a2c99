// An HTTP or HTTPS endpoint on this machine that subscribes to topics, and keeps its own record of what it has answered.

const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { once } = require("node:events");
const { readFileSync } = require("node:fs");
const http = require("node:http");
const https = require("node:https");
const { join } = require("node:path");
const { text } = require("node:stream/consumers");
const { sns } = require("./shop");

// The URLs of endpoints contain this password, which no history may show.
const SECRET = "s3cret";

// Writes a certificate for 127.0.0.1 into a folder. Returns its file, and the options of a server.
function certificateIn(folder) {
  const [key, cert] = ["key.pem", "cert.pem"].map((name) => join(folder, name));
  const request =
    "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=endpoint " +
    "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE";
  execFileSync("openssl", [...request.split(" "), "-keyout", key, "-out", cert], { stdio: "pipe" });
  return { file: cert, tls: { key: readFileSync(key), cert: readFileSync(cert) } };
}

class Endpoint {
  // The statuses of the endpoint's responses, by message id. An attempt without a response has null.
  record = new Map();
  #confirmed = Promise.withResolvers();

  // `respond(body, attempt)` gives a status, or null for no response. Attempts are counted from 1.
  static async start(respond, tls = undefined) {
    const endpoint = new Endpoint();
    const serve = (request, response) => endpoint.#serve(request, response, respond);
    endpoint.server = tls ? https.createServer(tls, serve) : http.createServer(serve);
    await once(endpoint.server.listen(0, "127.0.0.1"), "listening");
    endpoint.origin = `${tls ? "https" : "http"}://127.0.0.1:${endpoint.server.address().port}`;
    // The URL as a message's history shows it.
    endpoint.name = `${endpoint.origin}/hook?…`;
    return endpoint;
  }

  async #serve(request, response, respond) {
    const { Type, SubscribeURL, MessageId, Message } = JSON.parse(await text(request));
    if (Type !== "Notification") {
      if (request.url.startsWith("/hook")) this.#confirmed.resolve(fetch(SubscribeURL));
      return response.end();
    }
    const statuses = this.record.getOrInsert(MessageId, []);
    const status = await respond(Message, statuses.length + 1);
    statuses.push(status);
    return status === null ? undefined : response.writeHead(status).end();
  }

  // Subscribes with two retries, a second apart, and confirms the subscription.
  async subscribe(cluster, TopicArn, deadLetterQueue = undefined) {
    const url = new URL(`${this.origin}/hook?token=${SECRET}`);
    Object.assign(url, { username: "me", password: SECRET });
    const healthyRetryPolicy = { numRetries: 2, minDelayTarget: 1, maxDelayTarget: 1 };
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${deadLetterQueue}`;
    const { ok, text: why } = await sns(cluster, "Subscribe", {
      TopicArn,
      Protocol: url.protocol.slice(0, -1),
      Endpoint: url.href,
      "Attributes.entry.1.key": "DeliveryPolicy",
      "Attributes.entry.1.value": JSON.stringify({ healthyRetryPolicy }),
      ...(deadLetterQueue && {
        "Attributes.entry.2.key": "RedrivePolicy",
        "Attributes.entry.2.value": JSON.stringify({ deadLetterTargetArn }),
      }),
    });
    assert.ok(ok, why);
    assert.ok((await this.#confirmed.promise).ok);
  }

  stop() {
    this.server.close();
    this.server.closeAllConnections();
  }
}

// Resolves with the ARN of a new topic.
async function createTopic(cluster, Name) {
  await sns(cluster, "CreateTopic", { Name });
  return `arn:aws:sns:us-east-1:000000000000:${Name}`;
}

// Resolves with the id of the message.
async function publish(cluster, TopicArn, Message) {
  return /<MessageId>(.*?)</.exec((await sns(cluster, "Publish", { TopicArn, Message })).text)[1];
}

module.exports = { certificateIn, createTopic, Endpoint, publish, SECRET };
