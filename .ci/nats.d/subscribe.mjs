// A plain, an ordered and a durable subscriber of nats.js, for cmd/internal/checks/subscribers: subscribe.mjs SERVERS ACK_WAIT
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect, nanos } from "@nats-io/transport-node";

const events = "grove.created.events.*";
const ackWait = nanos(1000 * Number(process.argv[3]));
const shortPulls = { expires: 2000, idle_heartbeat: 1000 }; // as the manual recommends

// run connects, lets begin return the messages of a subscriber, and prints them.
async function run(name, begin) {
  const connection = await connect({ servers: process.argv[2].split(",") });
  (async () => {
    for await (const status of connection.status()) {
      if (status.type === "disconnect") console.log(name, "lost");
    }
  })();
  const messages = await begin(connection);
  console.log(name, "ready");
  for await (const message of messages) {
    console.log(name, message.subject.split(".").pop());
    if (name === "durable") message.ack();
  }
  throw new Error(`${name} has ended`);
}

await Promise.all([
  run("plain", async (connection) => {
    const subscription = connection.subscribe(events);
    await connection.flush();
    return subscription;
  }),
  run("ordered", async (connection) => {
    const consumer = await jetstream(connection, { timeout: 3000 }).consumers.get("GROVE", { filter_subjects: events });
    return consumer.consume({ ...shortPulls });
  }),
  run("durable", async (connection) => {
    const manager = await jetstreamManager(connection);
    await manager.consumers.add("GROVE", { durable_name: "js-durable", ack_policy: AckPolicy.Explicit, filter_subject: events, ack_wait: ackWait });
    const consumer = await jetstream(connection).consumers.get("GROVE", "js-durable");
    return consumer.consume({ ...shortPulls });
  }),
]);
