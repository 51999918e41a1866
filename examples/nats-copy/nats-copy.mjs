// Keeps a copy of a subtree through NATS alone, and prints it as one line of JSON whenever it has changed. It is written to
// be copied: change the method show. README.md explains the steps.
//
//   node nats-copy.mjs PATH [URL,URL...]

import { setTimeout as sleep } from "node:timers/promises";
import { AckPolicy, DeliverPolicy, jetstreamManager } from "@nats-io/jetstream";
import { connect, nanos } from "@nats-io/transport-node";

const timeout = 3000; // milliseconds, of a request

// Subtree holds the copy. Its methods throw an error when the copy needs a new snapshot.
class Subtree {
  nodes = new Map(); // a Buffer for each path
  start; // says where the stream continues after the snapshot

  constructor(root) {
    this.root = root;
  }

  show() {
    console.log(JSON.stringify(Object.fromEntries([...this.nodes].map(([path, data]) => [path, data.toString()]))));
  }

  // load reads all pages of a snapshot.
  async load(connection) {
    for (let subject = "grove-service.snapshot"; subject; subject = this.start.next) {
      const reply = await connection.request(subject, JSON.stringify({ path: this.root }), { timeout });
      this.start = reply.json();
      if (this.start.error) throw new Error(this.start.error.text);
      for (const node of this.start.nodes) {
        this.nodes.set(node.path, node.data_base64 ? Buffer.from(node.data_base64, "base64") : Buffer.from(node.data ?? ""));
      }
    }
  }

  // follow applies the changes after the snapshot, until some may be missing.
  async follow(connection) {
    const { stream, subjects, sequence } = this.start;
    const manager = await jetstreamManager(connection, { timeout, checkAPI: false });
    const created = await manager.consumers.add(stream, {
      filter_subjects: subjects,
      deliver_policy: DeliverPolicy.StartSequence,
      opt_start_seq: sequence,
      ack_policy: AckPolicy.None,
      inactive_threshold: nanos(30_000),
    });
    const consumer = await manager.jetstream().consumers.get(stream, created.name);
    for (let next = sequence, received = 0; ; ) {
      const before = await consumer.info(); // fails if the consumer's server has died
      const first = next;
      let changed = false;
      for await (const message of await consumer.fetch({ max_messages: 500, expires: 1000 })) {
        if (message.info.deliverySequence !== ++received) throw new Error("a message was lost on the way");
        next = message.seq + 1;
        changed = this.apply(message) || changed;
      }
      if (received < before.delivered.consumer_seq) throw new Error("a message was lost on the way");
      const { state } = await manager.streams.info(stream);
      if (state.first_seq > first) throw new Error("the stream has dropped messages that were not read");
      if (changed) this.show();
    }
  }

  // apply returns whether a message has changed the copy.
  apply({ headers, data }) {
    if (Number(headers?.get("Grove-Zxid") ?? 0) <= this.start.zxid) return false;
    const kind = headers.get("Grove-Kind");
    const path = decodeURIComponent(headers.get("Grove-Path"));
    const inside = `${path}/`.startsWith(this.root.replace(/\/?$/, "/"));
    if (kind === "progress" || (path && !inside)) return false;
    if (kind === "created" || kind === "changed") this.nodes.set(path, Buffer.from(data));
    else if (kind === "deleted") this.nodes.delete(path);
    else throw new Error(`a message of the kind ${kind}`); // a gap, a skipped change, or an ACL that may hide or reveal data
    return true;
  }
}

const [root, urls = "nats://127.0.0.1:4222", ...more] = process.argv.slice(2);
if (!root?.startsWith("/") || more.length > 0) {
  console.error("usage: node nats-copy.mjs PATH [URL,URL...]");
  process.exit(1);
}
const connection = await connect({ servers: urls.split(","), maxReconnectAttempts: -1, waitOnFirstConnect: true });
for (; ; await sleep(1000)) {
  const subtree = new Subtree(root);
  try {
    await subtree.load(connection);
    subtree.show();
    await subtree.follow(connection);
  } catch (error) {
    console.error(`starting again: ${error.message}`);
  }
}
