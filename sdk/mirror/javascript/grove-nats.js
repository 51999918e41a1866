// Keeps a copy of a subtree of Grove through NATS. types.d.ts describes the exports.
//
// This file imports only modules of Node.js. npm installs a directory as a link, and Node.js would then look for other
// packages in the clone instead of the user's project.

import { Buffer } from "node:buffer";
import { unescape as unquote } from "node:querystring";
import { setTimeout as sleep } from "node:timers/promises";

/** @import { Change, Connection } from "./types.js" */
/** @typedef {{ connection: Connection, root: string, service: string, signal: AbortSignal | undefined }} Source */
/** @typedef {{ path: string, data?: string, data_base64?: string, data_truncated?: boolean }} PageNode */
/**
 * @typedef {object} Page A page of a snapshot. The last page says where the changes continue.
 * @property {string} zxid
 * @property {PageNode[]} nodes
 * @property {string} [next]
 * @property {{ after: string }} [follow]
 * @property {string} [stream]
 * @property {string[]} [subjects]
 * @property {number} [sequence]
 */
/** @typedef {{ after: string, messages: { headers: Record<string, string>, body?: string, body_base64?: string }[] }} Followed */

// The times are in milliseconds.
const timeout = 3000; // of a request
const pollTime = 500; // the least time from a request that has brought nothing to the next one
const resumeTime = 15_000; // for which a copy repeats a failed request before it starts again
const finalCodes = [-6, -8, -102, -115, -124]; // another attempt would get these again
const batchSize = 500; // messages of the shared stream

export class Refused extends Error {
  name = "Refused";
}

/** @type {typeof import("./types.js").mirror} */
export const mirror = async function* (connection, root, { service = "grove-service", signal, warn = console.warn } = {}) {
  const source = { connection, root, service, signal };
  for (;;) {
    try {
      const { start, nodes } = await load(source);
      yield { fresh: true, changes: [...nodes].map(([path, data]) => ({ kind: "created", path, data })), nodes };
      for await (const changes of start.follow ? followAccount(source, start) : followStream(source, start)) {
        for (const { kind, path, data } of changes) {
          if (kind === "deleted") nodes.delete(path);
          else nodes.set(path, data);
        }
        yield { fresh: false, changes, nodes };
      }
    } catch (error) {
      await throwIfFinal(source, error);
      warn(`the copy of ${root} is starting again: ${error}`);
    }
    await sleep(500 + 1000 * Math.random()); // copies that have failed together take turns
  }
};

/**
 * Throws if no further attempt can succeed after the error.
 * @param {Source} source
 * @param {unknown} error
 */
async function throwIfFinal({ connection, signal }, error) {
  signal?.throwIfAborted();
  if (error instanceof Refused || error instanceof TypeError || error instanceof SyntaxError) throw error;
  if (!connection.isClosed()) return;
  const cause = (await connection.closed()) ?? error;
  if (cause instanceof Error && cause.name === "AuthorizationError") {
    throw new Refused(`the login is wrong or revoked: ${cause.message}`, { cause });
  }
  throw cause;
}

/**
 * Returns the reply of Grove or JetStream to a request, or throws the error in it.
 * @template Reply
 * @param {Source} source
 * @param {string} subject
 * @param {object} [request]
 * @returns {Promise<Reply>}
 */
async function ask({ connection, signal }, subject, request) {
  signal?.throwIfAborted();
  const { data } = await connection.request(subject, request ? JSON.stringify(request) : "", { timeout });
  // A zxid has 64 bits, and a number would round it. Inside a JSON string the quotes are escaped, so data never matches.
  const reply = JSON.parse(new TextDecoder().decode(data).replace(/"zxid":\s*(\d+)/, '"zxid":"$1"'));
  if (reply.error) throw new (finalCodes.includes(reply.error.code) ? Refused : Error)(reply.error.text ?? reply.error.description);
  return reply;
}

/** Returns the bytes that a reply has as text or in base64. */
function decode(text = "", base64 = "") {
  return base64 ? Buffer.from(base64, "base64") : Buffer.from(text);
}

/**
 * Returns the last page of a snapshot, and the nodes of all pages.
 * @param {Source} source
 */
async function load(source) {
  /** @type {Map<string, Uint8Array>} */
  const nodes = new Map();
  for (let subject = `${source.service}.snapshot`; ; ) {
    /** @type {Page} */
    const page = await ask(source, subject, { path: source.root });
    for (const node of page.nodes) {
      if (node.data_truncated) throw new Error(`the data of ${node.path} is larger than a message of NATS`);
      nodes.set(node.path, decode(node.data, node.data_base64));
    }
    if (page.next) subject = page.next;
    else if (page.follow || page.stream) return { start: page, nodes };
    else throw new Refused("the server publishes without JetStream, or is too old for an account's copy");
  }
}

/**
 * Yields the changes that an account may read after the snapshot, until some may be missing.
 * @param {Source} source
 * @param {Page} start
 */
async function* followAccount(source, start) {
  const request = { ...start.follow, wait_ms: 1000 };
  for (;;) {
    const began = performance.now();
    const { after, messages } = await askAnyMember(source, request);
    request.after = after;
    const changes = messages.flatMap((m) => changesIn(source.root, start.zxid, m.headers, decode(m.body, m.body_base64)));
    if (changes.length > 0) yield changes;
    else await sleep(Math.max(0, began + pollTime - performance.now())); // the server answers at once while many requests wait
  }
}

/**
 * Repeats a request for changes while the connection moves to another member, or while that member catches up.
 * @param {Source} source
 * @param {object} request
 * @returns {Promise<Followed>}
 */
async function askAnyMember(source, request) {
  const began = performance.now();
  for (;;) {
    try {
      return await ask(source, `${source.service}.follow`, request);
    } catch (error) {
      await throwIfFinal(source, error);
      const noResponders = /** @type {{ isNoResponders?(): boolean }} */ (error).isNoResponders?.();
      if (noResponders || performance.now() - began > resumeTime) throw error;
    }
    await sleep(pollTime);
  }
}

/**
 * Yields the changes that the shared stream has after the snapshot, until some may be missing.
 * @param {Source} source
 * @param {Page} start
 */
async function* followStream(source, { stream, subjects, sequence = 1, zxid }) {
  const config = {
    filter_subjects: subjects,
    deliver_policy: "by_start_sequence",
    opt_start_seq: sequence,
    ack_policy: "none",
    inactive_threshold: 30e9, // nanoseconds
  };
  /** @type {{ name: string }} */
  const { name } = await ask(source, `$JS.API.CONSUMER.CREATE.${stream}`, { stream_name: stream, config });
  let next = sequence;
  let received = 0;
  for (;;) {
    /** @type {{ delivered: { consumer_seq: number } }} */
    const before = await ask(source, `$JS.API.CONSUMER.INFO.${stream}.${name}`); // fails if the consumer's server has died
    const first = next;
    const changes = [];
    for await (const message of pull(source.connection, `${stream}.${name}`)) {
      received++;
      if (message.consumerSequence !== received) throw new Error("a message was lost on the way");
      next = message.streamSequence + 1;
      changes.push(...changesIn(source.root, zxid, message.headers, message.body));
    }
    if (received < before.delivered.consumer_seq) throw new Error("a message was lost on the way");
    /** @type {{ state: { first_seq: number } }} */
    const { state } = await ask(source, `$JS.API.STREAM.INFO.${stream}`);
    if (state.first_seq > first) throw new Error("the stream has dropped messages that were not read");
    if (changes.length > 0) yield changes;
  }
}

/**
 * Yields the messages that a consumer delivers within a second.
 * @param {Connection} connection
 * @param {string} consumer STREAM.NAME
 */
async function* pull(connection, consumer) {
  const request = JSON.stringify({ batch: batchSize, expires: 1e9 });
  // The messages keep their subjects, so they need a subscription of their own: noMux.
  const options = /** @type {const} */ ({ strategy: "count", maxMessages: batchSize, maxWait: timeout, noMux: true });
  for await (const { reply, headers, data } of await connection.requestMany(`$JS.API.CONSUMER.MSG.NEXT.${consumer}`, request, options)) {
    if (!reply) return; // a status, which ends the batch
    // $JS.ACK.[DOMAIN.ACCOUNT.]STREAM.CONSUMER.DELIVERIES.STREAM_SEQUENCE.CONSUMER_SEQUENCE.TIME.PENDING
    const tokens = reply.split(".");
    const at = tokens.length === 9 ? 5 : 7;
    yield {
      streamSequence: Number(tokens[at]),
      consumerSequence: Number(tokens[at + 1]),
      headers: Object.fromEntries(headers?.keys().map((key) => [key, headers.get(key)]) ?? []),
      body: Buffer.from(data),
    };
  }
}

/**
 * Returns the change in a message, or none if it does not concern the copy. It throws to ask for a new snapshot.
 * @param {string} root
 * @param {string} after the zxid of the snapshot
 * @param {Record<string, string>} headers
 * @param {Buffer} data
 * @returns {Change[]}
 */
function changesIn(root, after, headers, data) {
  const { "Grove-Kind": kind, "Grove-Zxid": zxid = "0", "Content-Type": contentType = "" } = headers;
  const path = unquote(headers["Grove-Path"] ?? ""); // unlike decodeURIComponent, this accepts a truncated escape
  const inside = `${path}/`.startsWith(root.replace(/\/*$/, "/"));
  if ("Grove-Gap-Consumers" in headers) return []; // the copy notices by itself when it falls behind
  if (kind === "gap") throw new Error("a gap: changes are missing, or the login has other rights");
  if (BigInt(zxid) <= BigInt(after) || kind === "progress" || (path && !inside)) return [];
  // Another kind is a skipped change, or an ACL that may hide or reveal data.
  if (kind !== "created" && kind !== "changed" && kind !== "deleted") throw new Error(`a message of the kind ${kind}`);
  if ("Grove-Truncated" in headers || "Grove-Path-Truncated" in headers) throw new Error("a message is truncated");
  const envelope = `{"zxid":${zxid},`;
  if (contentType.startsWith("application/cloudevents") || data.toString("latin1", 0, envelope.length) === envelope) {
    throw new Error("a message has more than the data: set nats.body to raw");
  }
  return [{ kind, path, data }];
}
