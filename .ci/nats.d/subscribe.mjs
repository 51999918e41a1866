// A plain and an ordered subscriber of nats.js and a subscription of grove-nats, for cmd/internal/checks/subscribers:
// subscribe.mjs SERVERS ACK_WAIT grove|nats-server
import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { subscribe } from "grove-nats";

const events = "grove.created.events.*";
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
    if (message.path !== "/events") console.log(name, (message.path ?? message.subject).split(/[./]/).pop());
  }
  throw new Error(`${name} has ended`);
}

// runLibrary ends the program on SIGTERM, after the subscription has acknowledged its changes.
async function runLibrary() {
  const stop = new AbortController();
  process.once("SIGTERM", () => stop.abort());
  const options = { onGap: () => console.log("durable-library gap"), signal: stop.signal };
  await run("durable-library", (connection) => subscribe(connection, "js-durable", "/events", options)).catch((error) => {
    if (error !== stop.signal.reason) throw error;
  });
  process.exit(0);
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
  process.argv[4] === "grove" && runLibrary(),
]);
