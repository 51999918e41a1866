// Keeps a copy of a subtree of Grove through NATS. types.d.ts describes the exports.
//
// This file imports only modules of Node.js. npm installs a directory as a link, and Node.js would then look for other
// packages in the clone instead of the user's project.

import { Buffer } from "node:buffer";
import { unescape as unquote } from "node:querystring";
import { setTimeout as sleep } from "node:timers/promises";

/** @import { Change, Connection, Update } from "./types.js" */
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
/** @typedef {{ headers: Record<string, string>, body?: string, body_base64?: string }} FollowedMessage */
/** @typedef {{ after: string, current?: boolean, messages: FollowedMessage[] }} Followed */

// The times are in milliseconds.
const timeout = 3000; // of a request
const pollTime = 500; // the least time from a request that has brought nothing to the next one
const resumeTime = 15_000; // for which a copy repeats a failed request before it starts again
const finalCodes = [-6, -8, -102, -115, -124]; // another attempt would get these again
const noMessage = 10037; // JetStream's code if no message matches, which is a valid answer
const batchSize = 500; // messages of the shared stream

export class Refused extends Error {
  name = "Refused";
}

/** The copy from one snapshot, and the changes that it does not show yet. */
class Copy {
  /** @type {{ zxid: bigint, change: Change }[]} */
  held = [];
  open = 0n; // the zxid of the transaction whose end has not been read, or 0
  confirmed = { at: 0 }; // when the latest update was last confirmed as current

  /**
   * @param {string} root
   * @param {{ start: Page, nodes: Map<string, Uint8Array> }} snapshot
   */
  constructor(root, { start, nodes }) {
    this.root = root;
    this.start = start;
    this.nodes = nodes;
  }

  /**
   * @param {Record<string, string>} headers
   * @param {Buffer} body
   */
  hold(headers, body) {
    for (const change of changesIn(this.root, this.start.zxid, headers, body)) this.held.push({ zxid: placeOf(headers).zxid, change });
  }

  /** Returns how many of the held changes belong to the open transaction. */
  incomplete() {
    return this.held.filter(({ zxid }) => zxid === this.open).length;
  }

  /**
   * Applies the complete transactions, and returns their update if there are any.
   * @param {number} began
   * @param {boolean} current the copy then has all changes from before began
   * @returns {Update[]}
   */
  release(began, current) {
    const complete = this.held.splice(0, this.held.length - this.incomplete());
    const changes = complete.map(({ change }) => change);
    for (const { kind, path, data } of changes) {
      if (kind === "deleted") this.nodes.delete(path);
      else this.nodes.set(path, data);
    }
    const last = complete.at(-1);
    const updates = last ? [this.update(false, changes, last.zxid, this.confirmed.at)] : [];
    if (current) this.confirmed.at = began;
    return updates;
  }

  /**
   * Returns the next update. The age of the previous update grows from now on.
   * @param {boolean} fresh
   * @param {Change[]} changes
   * @param {bigint} zxid
   * @param {number} at
   * @returns {Update}
   */
  update(fresh, changes, zxid, at) {
    const confirmed = { at };
    this.confirmed = confirmed;
    const update = { fresh, changes, nodes: this.nodes, zxid, age: () => performance.now() - confirmed.at };
    // JSON.stringify refuses a bigint, and structuredClone a function. Both skip these properties.
    return Object.defineProperties(update, { zxid: { enumerable: false }, age: { enumerable: false } });
  }
}

/** @type {typeof import("./types.js").mirror} */
export const mirror = async function* (connection, root, { service = "grove-service", signal, warn = console.warn } = {}) {
  const source = { connection, root, service, signal };
  for (;;) {
    try {
      const began = performance.now();
      const copy = new Copy(root, await load(source));
      const created = [...copy.nodes].map(([path, data]) => /** @type {Change} */ ({ kind: "created", path, data }));
      yield copy.update(true, created, BigInt(copy.start.zxid), began);
      yield* copy.start.follow ? followAccount(source, copy) : followStream(source, copy);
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
  const { error } = reply;
  if (error && error.err_code !== noMessage) throw new (finalCodes.includes(error.code) ? Refused : Error)(error.text ?? error.description);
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
 * @param {Copy} copy
 */
async function* followAccount(source, copy) {
  const request = { ...copy.start.follow, wait_ms: 1000 };
  for (;;) {
    const began = performance.now();
    const { after, current, messages } = await askAnyMember(source, request);
    request.after = after;
    for (const message of messages) copy.hold(message.headers, decode(message.body, message.body_base64));
    copy.open = BigInt(/^(\d+)-/.exec(after)?.[1] ?? 0);
    const idle = messages.length === 0;
    yield* copy.release(began, current ?? idle); // releases up to 0.8.0 do not send current
    if (idle) await sleep(Math.max(0, began + pollTime - performance.now())); // the server answers at once while many requests wait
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
 * @param {Copy} copy
 */
async function* followStream(source, copy) {
  const { stream, subjects, sequence = 1 } = copy.start;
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
    const began = performance.now();
    /** @type {{ delivered: { consumer_seq: number }, num_pending: number }} */
    const before = await ask(source, `$JS.API.CONSUMER.INFO.${stream}.${name}`); // fails if the consumer's server has died
    const first = next;
    for await (const message of pull(source.connection, `${stream}.${name}`)) {
      received++;
      if (message.consumerSequence !== received) throw new Error("a message was lost on the way");
      next = message.streamSequence + 1;
      copy.hold(message.headers, message.body);
      const { zxid, ends } = placeOf(message.headers);
      if (zxid) copy.open = ends ? 0n : zxid;
    }
    if (copy.incomplete() > 0 && (await hasEnded(source, copy, next))) copy.open = 0n;
    if (received < before.delivered.consumer_seq) throw new Error("a message was lost on the way");
    /** @type {{ state: { first_seq: number } }} */
    const { state } = await ask(source, `$JS.API.STREAM.INFO.${stream}`);
    if (state.first_seq > first) throw new Error("the stream has dropped messages that were not read");
    yield* copy.release(began, received - copy.incomplete() >= before.delivered.consumer_seq + before.num_pending);
  }
}

/**
 * Returns whether the stream has the end of the open transaction, and the filters hide all messages from next on.
 * @param {Source} source
 * @param {Copy} copy
 * @param {number} next
 */
async function hasEnded(source, { start, open }, next) {
  /** @type {(request: object) => Promise<{ message?: { hdrs?: string } }>} */
  const get = (request) => ask(source, `$JS.API.STREAM.MSG.GET.${start.stream}`, request);
  const lines = String(decode("", (await get({ last_by_subj: ">" })).message?.hdrs)).split("\r\n");
  const { zxid, ends } = placeOf(Object.fromEntries(lines.map((line) => line.split(": "))));
  if (zxid < open) throw new Error("the last message of the stream does not show whether a transaction is complete");
  if (zxid === open && !ends) return false;
  for (const filter of start.subjects ?? []) {
    if ((await get({ seq: next, next_by_subj: filter })).message) return false;
  }
  return true;
}

/**
 * Returns the zxid of a message, and whether the message ends that transaction. The zxid is 0 for the gap of other consumers
 * and the message of another program, which can interrupt a transaction.
 * @param {Record<string, string>} headers
 */
function placeOf(headers) {
  const { "Grove-Zxid": zxid = 0, "Grove-Idx": index = 0, "Grove-Txn-Size": size = 0 } = headers;
  return { zxid: "Grove-Gap-Consumers" in headers ? 0n : BigInt(zxid), ends: Number(index) + 1 >= Number(size) };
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
