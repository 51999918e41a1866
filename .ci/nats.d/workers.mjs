// Runs each usual call of nats.js. teams.py describes the arguments and the output.

import { setTimeout as sleep } from "node:timers/promises";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect, createInbox, nanos } from "@nats-io/transport-node";

const stream = "GROVE";
const bucket = "tree";
const wait = 2000; // milliseconds

const [login, urls, subject, settings, ...kinds] = process.argv.slice(2);
const tuned = settings === "tuned";
const [user, pass] = login.split(":");
const connection = await connect({
  servers: urls.split(",").map((url) => new URL(url).host),
  ...(pass ? { user, pass } : { token: user }),
  ...(kinds.includes("prefixed") && { inboxPrefix: "_GROVE_PUSH" }),
  tls: {},
  noRandomize: true,
  maxReconnectAttempts: -1,
});
connection.closed().then((error) => end(`the connection is closed: ${error}`));

function end(reason) {
  console.error(String(reason));
  process.exit(1);
}

// Makes a call, and returns the iterator of its messages.
async function start(kind) {
  const name = `js_${kind}`;
  if (kind === "plain") return connection.subscribe(subject);
  if (kind === "group") return connection.subscribe(subject, { queue: name });
  if (kind === "watch" || kind === "prefixed") return (await new Kvm(connection).open(bucket)).watch();

  const { consumers } = jetstream(connection);
  const pull = tuned ? { expires: wait, idle_heartbeat: wait / 2 } : undefined;
  if (kind === "ordered") return (await consumers.get(stream, { filter_subjects: [subject] })).consume(pull);

  const pushed = kind === "push" || kind === "queue";
  const config = {
    durable_name: name,
    filter_subject: subject,
    ack_policy: "explicit",
    ...(tuned && { ack_wait: nanos(wait), max_ack_pending: 1 }),
    ...(pushed && { deliver_subject: createInbox() }),
    ...(kind === "queue" && { deliver_group: name }),
  };
  const manager = await jetstreamManager(connection);
  await manager.consumers.info(stream, name).catch(() => manager.consumers.add(stream, config));
  if (pushed) return (await consumers.getPushConsumer(stream, name)).consume();
  return (await consumers.get(stream, name)).consume(pull);
}

async function read(kind, messages) {
  for await (const message of messages) {
    console.log(kind, message.key ?? message.subject, message.info?.deliveryCount ?? 1, message.string());
    if (kind !== "ordered") message.ack?.();
  }
  end(`${kind} has ended`);
}

for (const kind of kinds) {
  let messages;
  while (!(messages = await start(kind).catch((error) => console.error("error:", kind, error.message)))) await sleep(wait / 4);
  read(kind, messages).catch(end);
}
