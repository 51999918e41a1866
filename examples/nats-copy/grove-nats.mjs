// Keeps a copy of a subtree of Grove through NATS. Copy this file into your program; README.md explains the steps.
//
//   for await (const update of mirror(connection, "/app")) console.log(update.nodes);

import { setTimeout as sleep } from "node:timers/promises";
import { AckPolicy, DeliverPolicy, jetstreamManager } from "@nats-io/jetstream";
import { nanos } from "@nats-io/transport-node";

// The times are in milliseconds.
const timeout = 3000; // of a request
const pollTime = 500; // the least time from a request that has brought nothing to the next one
const resumeTime = 15_000; // for which a copy repeats a failed request before it starts again
const finalCodes = [-6, -8, -102, -115, -124]; // another attempt would get these again

// Refused says that the server refuses the login or a request, or that the connection is closed. Drop the copy then.
export class Refused extends Error {}

// mirror yields a snapshot of the subtree at root, then its changes, and a new snapshot whenever a change may be missing.
// service is the server's key nats.service. An update can end inside a transaction, and has these fields:
//
//   fresh    the copy has started again, and changes creates every node: drop what you have from earlier updates
//   changes  a list of { kind, path, data }, where kind is created, changed or deleted
//   nodes    the whole copy, as a Map from paths to Buffers; the next update changes it
export async function* mirror(connection, root, service = "grove-service") {
  for (;;) {
    try {
      const { start, nodes } = await load(connection, `${service}.snapshot`, root);
      yield { fresh: true, changes: [...nodes].map(([path, data]) => ({ kind: "created", path, data })), nodes };
      const batches = start.follow ? followAccount(connection, `${service}.follow`, root, start) : followStream(connection, root, start);
      for await (const changes of batches) {
        for (const { kind, path, data } of changes) {
          if (kind === "deleted") nodes.delete(path);
          else nodes.set(path, data);
        }
        yield { fresh: false, changes, nodes };
      }
    } catch (error) {
      if (error instanceof Refused) throw error;
      if (connection.isClosed()) {
        const cause = (await connection.closed()) ?? error;
        const why = cause.name === "AuthorizationError" ? "the login is wrong or revoked" : "the connection is closed";
        throw new Refused(`${why}: ${cause.message}`, { cause });
      }
      console.error(`the copy of ${root} is starting again: ${error.message}`);
    }
    await sleep(500 + 1000 * Math.random()); // copies that have failed together take turns
  }
}

// ask returns the reply to a request, or throws the error in it.
async function ask(connection, subject, request) {
  const reply = (await connection.request(subject, JSON.stringify(request), { timeout })).json();
  if (reply.error) throw new (finalCodes.includes(reply.error.code) ? Refused : Error)(reply.error.text);
  return reply;
}

// decode returns the bytes that a reply has as text or in base64.
function decode(text, base64) {
  return base64 ? Buffer.from(base64, "base64") : Buffer.from(text ?? "");
}

// load returns the last page of a snapshot, which says where the changes continue, and the nodes of all pages.
async function load(connection, subject, root) {
  const nodes = new Map();
  let start;
  for (; subject; subject = start.next) {
    start = await ask(connection, subject, { path: root });
    for (const node of start.nodes) {
      if (node.data_truncated) throw new Error(`the data of ${node.path} is larger than a message of NATS`);
      nodes.set(node.path, decode(node.data, node.data_base64));
    }
  }
  if (!start.follow && !start.stream) throw new Refused("the server publishes without JetStream, or is too old for an account's copy");
  return { start, nodes };
}

// followAccount yields the changes that an account may read after the snapshot, until some may be missing.
async function* followAccount(connection, subject, root, start) {
  for (const request = { ...start.follow, wait_ms: 1000 }; ; ) {
    const began = performance.now();
    const { after, messages } = await askAnyMember(connection, subject, request);
    request.after = after;
    const changes = messages.flatMap((m) => changesIn(root, 0, new Map(Object.entries(m.headers)), decode(m.body, m.body_base64)));
    if (changes.length > 0) yield changes;
    else await sleep(Math.max(0, began + pollTime - performance.now())); // the server answers at once while many requests wait
  }
}

// askAnyMember repeats a request while the connection moves to another member, or while that member catches up.
async function askAnyMember(connection, subject, request) {
  for (const began = performance.now(); ; await sleep(pollTime)) {
    try {
      return await ask(connection, subject, request);
    } catch (error) {
      const lasting = error instanceof Refused || error.isNoResponders?.() || connection.isClosed();
      if (lasting || performance.now() - began > resumeTime) throw error;
    }
  }
}

// followStream yields the changes that the shared stream has after the snapshot, until some may be missing.
async function* followStream(connection, root, { stream, subjects, sequence, zxid }) {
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
    const changes = [];
    for await (const message of await consumer.fetch({ max_messages: 500, expires: 1000 })) {
      if (message.info.deliverySequence !== ++received) throw new Error("a message was lost on the way");
      next = message.seq + 1;
      changes.push(...changesIn(root, zxid, message.headers ?? new Map(), Buffer.from(message.data)));
    }
    if (received < before.delivered.consumer_seq) throw new Error("a message was lost on the way");
    const { state } = await manager.streams.info(stream);
    if (state.first_seq > first) throw new Error("the stream has dropped messages that were not read");
    if (changes.length > 0) yield changes;
  }
}

// changesIn returns the change in a message, or none if it does not concern the copy. It throws to ask for a new snapshot.
function changesIn(root, after, headers, data) {
  const kind = headers.get("Grove-Kind");
  const zxid = headers.get("Grove-Zxid") ?? 0;
  if (headers.has("Grove-Gap-Consumers")) return []; // the copy notices by itself when it falls behind
  if (kind === "gap") throw new Error("a gap: changes are missing, or the login has other rights");
  if (Number(zxid) <= after || kind === "progress") return [];
  const path = decodeURIComponent(headers.get("Grove-Path") ?? "");
  if (path && !`${path}/`.startsWith(root.replace(/\/?$/, "/"))) return [];
  // Another kind is a skipped change, or an ACL that may hide or reveal data.
  if (!["created", "changed", "deleted"].includes(kind)) throw new Error(`a message of the kind ${kind}`);
  if (headers.has("Grove-Truncated") || headers.has("Grove-Path-Truncated")) throw new Error("a message is truncated");
  if (headers.get("Content-Type")?.startsWith("application/cloudevents") || data.indexOf(`{"zxid":${zxid},`) === 0) {
    throw new Error("a message has more than the data: set nats.body to raw");
  }
  return [{ kind, path, data }];
}
