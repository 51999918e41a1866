// Runs each kind of consumer of nats.js. teams.py describes the arguments and the output.

import { setTimeout as sleep } from "node:timers/promises";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect, createInbox, nanos } from "@nats-io/transport-node";

const stream = "GROVE";
const subject = "grove.created.*.*";
const wait = 2000; // milliseconds

const [login, urls, ...kinds] = process.argv.slice(2);
const [user, pass] = login.split(":");
const connection = await connect({
  servers: urls.split(",").map((url) => new URL(url).host),
  ...(pass ? { user, pass } : { token: user }),
  tls: {},
  noRandomize: true,
  maxReconnectAttempts: -1,
});

// Declares a consumer, and leaves the reading to the library.
async function start(kind) {
  const { consumers } = jetstream(connection);
  const callback = (message) => {
    console.log(kind, message.string());
    if (kind !== "ordered") message.ack();
  };
  const pull = { callback, expires: wait, idle_heartbeat: wait / 2 };
  if (kind === "ordered") return (await consumers.get(stream, { filter_subjects: [subject] })).consume(pull);

  const name = `js_${kind}`;
  const pushed = kind === "push" || kind === "queue";
  const config = {
    durable_name: name,
    filter_subject: subject,
    ack_policy: "explicit",
    ack_wait: nanos(wait),
    max_ack_pending: 1,
    ...(pushed && { deliver_subject: createInbox() }),
    ...(kind === "queue" && { deliver_group: name }),
  };
  const manager = await jetstreamManager(connection);
  await manager.consumers.info(stream, name).catch(() => manager.consumers.add(stream, config));
  if (pushed) return (await consumers.getPushConsumer(stream, name)).consume({ callback });
  return (await consumers.get(stream, name)).consume(pull);
}

for (const kind of kinds) {
  while (!(await start(kind).catch((error) => console.error(kind, error.message)))) await sleep(wait / 4);
}
