// Subscribes to Grove's changes through NATS, or keeps a copy of a subtree. types.d.ts describes the exports.
//
// This file imports only modules of Node.js. npm installs a directory as a link, and Node.js would then look for other
// packages in the clone instead of the user's project.

import { Buffer } from "node:buffer";
import { randomUUID } from "node:crypto";
import { unescape as unquote } from "node:querystring";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";

/** @import { Change, Connection, StreamChange, SubscribeOptions, Update } from "./types.js" */
/** @typedef {{ connection: Connection, signal: AbortSignal | undefined }} Link */
/** @typedef {Link & { root: string, service: string }} Source */
/** @typedef {{ reply: string, streamSequence: number, identity: string, headers: Record<string, string>, body: Buffer }} Pulled */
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
/** @typedef {{ after: string, current: boolean, messages: FollowedMessage[] }} Followed */

// The times are in milliseconds.
const timeout = 3000; // of a request
const pollTime = 500; // the least time from a request that has brought nothing to the next one
const resumeTime = 15_000; // for which a copy repeats a failed request before it starts again
const finalCodes = [-6, -8, -102, -115, -124]; // another attempt would get these again
const noMessage = 10037; // JetStream's code if no message matches, which is a valid answer
const batchSize = 500; // messages of the shared stream
const noConsumer = 10014; // JetStream's code for a missing consumer
const checkTime = 5000; // between two checks of a subscription's consumer
const maxBatch = 1000;
const heartbeat = 100; // the status of a pull that still waits
const gapKey = "grove-nats.gap"; // in a consumer's metadata until onGap has succeeded, so that the gap outlasts a crash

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
 * @param {Link} link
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
 * @typedef {object} Protocol The private part of a connection of nats.js.
 * @property {boolean} connected
 * @property {{ timeout?: number }} options
 * @property {{ socket?: { destroy(): void } }} transport
 * @property {{ next(): unknown, getCurrentServer(): unknown, selectServer(): unknown }} servers
 */

/**
 * Keeps the next reconnect from waiting for a member that hangs. nats.js would try the same member first, for 20 seconds.
 * @param {Connection} connection
 */
function prepareReconnect(connection) {
  const { protocol } = /** @type {{ protocol?: Protocol }} */ (connection);
  if (!protocol?.connected) return;
  protocol.options.timeout ??= 2000;
  if (protocol.servers.next() === protocol.servers.getCurrentServer()) protocol.servers.selectServer(); // moves it to the end
}

/**
 * Makes the connection move to another member unless its member answers a ping.
 * @param {Connection} connection
 */
async function leaveIfHung(connection) {
  const { protocol } = /** @type {{ protocol?: Protocol }} */ (connection); // nats.js has no public way to the socket
  if (!protocol?.connected) return;
  const { transport } = protocol;
  const pong = Promise.allSettled([connection.flush()]);
  // It waits in steps, so that a blocked event loop does not count against the member.
  for (let step = 0; step < 10; step++) if (await Promise.race([pong, sleep(timeout / 10)])) return;
  if (protocol.transport !== transport) return;
  connection.reconnect().catch(() => {}); // it fails only if the program closes the connection
  transport.socket?.destroy(); // nats.js would wait until the member has read all data
}

/**
 * Returns the reply of Grove or JetStream to a request, or throws the error in it.
 * @template Reply
 * @param {Link} link
 * @param {string} subject
 * @param {object} [request]
 * @param {number} [valid] the code of an error that is a valid answer
 * @returns {Promise<Reply>}
 */
async function ask({ connection, signal }, subject, request, valid = noMessage) {
  signal?.throwIfAborted();
  prepareReconnect(connection);
  const slow = setTimeout(leaveIfHung, timeout - 1000, connection);
  const { data } = await connection.request(subject, request ? JSON.stringify(request) : "", { timeout }).finally(() => clearTimeout(slow));
  // A zxid has 64 bits, and a number would round it. Inside a JSON string the quotes are escaped, so data never matches.
  const reply = JSON.parse(new TextDecoder().decode(data).replace(/"zxid":\s*(\d+)/, '"zxid":"$1"'));
  const { error } = reply;
  if (error && error.err_code !== valid) throw new (finalCodes.includes(error.code) ? Refused : Error)(error.text ?? error.description);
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
    else throw new Refused("the server publishes without JetStream");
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
    yield* copy.release(began, current);
    // The server answers at once while many requests wait.
    if (messages.length === 0) await sleep(Math.max(0, began + pollTime - performance.now()));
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
    for await (const message of pull(source, `${stream}.${name}`)) {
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
 * A long pull instead waits for a single message until the next check, because NATS replicates each pull. Its heartbeats
 * show that the member still answers.
 * @param {Link} link
 * @param {string} consumer STREAM.NAME
 */
async function* pull({ connection, signal }, consumer, batch = batchSize, long = false) {
  const request = long ? { batch: 1, expires: checkTime * 1e6, idle_heartbeat: 1e9 } : { batch, expires: 1e9 };
  // The messages keep their subjects, so they need a subscription of their own: noMux.
  const options = /** @type {const} */ ({ strategy: "timer", maxWait: long ? checkTime + timeout : timeout, noMux: true });
  const replies = await connection.requestMany(`$JS.API.CONSUMER.MSG.NEXT.${consumer}`, JSON.stringify(request), options);
  const slow = setTimeout(leaveIfHung, timeout - 1000, connection);
  const lost = setTimeout(() => /** @type {{ stop?(): void }} */ (replies).stop?.(), timeout); // a QueuedIterator of nats.js
  try {
    let count = 0;
    for await (const { reply, headers, data } of replies) {
      slow.refresh();
      lost.refresh();
      if (!reply) {
        if (headers?.code === heartbeat && !signal?.aborted) continue;
        return; // any other status ends the batch
      }
      // $JS.ACK.[DOMAIN.ACCOUNT.]STREAM.CONSUMER.DELIVERIES.STREAM_SEQUENCE.CONSUMER_SEQUENCE.TIME.PENDING
      const tokens = reply.split(".");
      const at = tokens.length === 9 ? 5 : 7;
      yield {
        reply,
        identity: `${tokens[at]}.${tokens[at + 2]}`, // the sequence number alone can recur after a restore
        streamSequence: Number(tokens[at]),
        consumerSequence: Number(tokens[at + 1]),
        headers: Object.fromEntries(headers?.keys().map((key) => [key, headers.get(key)]) ?? []),
        body: Buffer.from(data),
      };
      if (++count === request.batch) return;
    }
  } finally {
    clearTimeout(slow);
    clearTimeout(lost);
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
  const { "Grove-Kind": kind, "Grove-Zxid": zxid = "0" } = headers;
  const path = unquote(headers["Grove-Path"] ?? ""); // unlike decodeURIComponent, this accepts a truncated escape
  if ("Grove-Gap-Consumers" in headers) return []; // the copy notices by itself when it falls behind
  if (kind === "gap") throw new Error("a gap: changes are missing, or the login has other rights");
  if (BigInt(zxid) <= BigInt(after) || kind === "progress" || (path && !inside(path, root))) return [];
  // Another kind is a skipped change, or an ACL that may hide or reveal data.
  if (kind !== "created" && kind !== "changed" && kind !== "deleted") throw new Error(`a message of the kind ${kind}`);
  if ("Grove-Truncated" in headers || "Grove-Path-Truncated" in headers) throw new Error("a message is truncated");
  if (hasEnvelope(headers, data)) throw new Error("a message has more than the data: set nats.body to raw");
  return [{ kind, path, data }];
}

/** @type {(path: string, root: string) => boolean} */
const inside = (path, root) => `${path}/`.startsWith(root.replace(/\/*$/, "/"));

/** @type {(path: string, roots: Set<string>) => boolean} Returns whether a path is at or below any of the roots. */
function covered(path, roots) {
  while (path && !roots.has(path)) path = parentOf(path);
  return path !== "" || roots.has("/");
}

/** Returns "" for the root and its children. */
const parentOf = (path = "") => path.slice(0, Math.max(path.lastIndexOf("/"), 0));

/** @type {(headers: Record<string, string>, body: Buffer) => boolean} */
function hasEnvelope({ "Grove-Zxid": zxid, "Content-Type": contentType = "" }, body) {
  const envelope = `{"zxid":${zxid},`;
  return contentType.startsWith("application/cloudevents") || body.toString("latin1", 0, envelope.length) === envelope;
}

/** @type {(connection: Connection, name: string, paths: string | string[], options: SubscribeOptions) => AsyncIterable<unknown>} */
export const subscribe = (connection, name, paths, options) => new Subscription(connection, name, [paths].flat(), options);

/** The arguments of subscribe. Each loop gets its own generator. */
class Subscription {
  declared = ""; // the creation time of the last consumer that has had the paths of this subscription

  /**
   * @param {Connection} connection
   * @param {string} name
   * @param {string[]} paths
   * @param {Partial<SubscribeOptions>} options
   */
  constructor(connection, name, paths, { onGap, pool, batch = 0, stream = "GROVE", subject = "grove", signal, warn = console.warn } = {}) {
    const roots = new Set(paths);
    if (typeof onGap !== "function") throw new TypeError("onGap must be a function that reads your nodes again");
    if (!/^[^\s.*>/\\]{1,255}$/.test(name)) {
      throw new RangeError(`the name "${name}" must have 1 to 255 characters, and no space or any of . * > / \\`);
    }
    if (roots.size === 0 || !paths.every((root) => /^(\/|(\/[^/]+)+)$/.test(root))) {
      throw new RangeError(`the paths [${paths}] must be absolute paths of nodes, such as /shop`);
    }
    if (!Number.isInteger(batch) || batch < 0 || batch > maxBatch) throw new RangeError(`batch must be at most ${maxBatch}, and not negative`);
    const filters = ["gap", "skipped", roots.has("/") ? "*.>" : "*.%long.*"];
    for (const root of roots) {
      if (covered(parentOf(root), roots)) continue; // NATS refuses filters that overlap
      const tokens = root.replace(/[^\w/=:@+~!,-]/gu, (c) => Buffer.from(c).toString("hex").toUpperCase().replace(/../g, "%$&"));
      filters.push(`*${tokens.replaceAll("/", ".")}`, `*${tokens.replaceAll("/", ".")}.>`);
    }
    this.link = { connection, signal };
    this.options = { name, roots, onGap, pool, batch, stream, warn };
    this.config = {
      durable_name: name,
      filter_subjects: filters.map((filter) => `${subject}.${filter}`).sort(),
      ack_policy: "explicit",
      ack_wait: 5e9, // nanoseconds
      max_deliver: -1,
      max_ack_pending: pool ? 10 * maxBatch : batch || 1,
    };
  }

  async *[Symbol.asyncIterator]() {
    const { name, onGap, warn } = this.options;
    let handled = new Set(); // the last messages, which come again if an acknowledgement is lost
    let idle = false; // the last pull has waited, and got no message
    for (let reported = "", due = 0; ; ) {
      const began = performance.now();
      const long = idle && began >= due;
      idle = false;
      let [gap, pending, messages] = ["", 0, /** @type {Pulled[]} */ ([])];
      try {
        this.link.signal?.throwIfAborted();
        if (began >= due) [{ gap, pending }, due] = [await this.declare(reported), began + checkTime];
        if (!gap) messages = await this.fetch(this.options.pool ? 0 : pending, long);
      } catch (error) {
        await throwIfFinal(this.link, error);
        warn(`the subscription ${name} is trying again: ${error}`);
        await sleep(500 + 1000 * Math.random());
        due = 0;
        continue;
      }
      if (gap) {
        await onGap();
        [reported, due] = [gap, 0];
        handled.clear(); // a new consumer repeats older changes, so it must also repeat the last
      } else if (messages.length > 0) {
        yield* this.deliver(messages, handled);
        handled = new Set(messages.map(({ identity }) => identity));
      } else if (performance.now() < began + pollTime) {
        due = 0; // the consumer may be gone
        await sleep(pollTime);
      } else {
        idle = true;
      }
    }
  }

  /**
   * @typedef {{ ack_policy: string, deliver_subject?: string, filter_subjects?: string[], metadata?: Record<string, string> }} Config
   * @param {string} verb
   * @param {object} [request]
   * @returns {Promise<{ config?: Config, created?: string, num_ack_pending?: number }>}
   */
  ask(verb, request) {
    return ask(this.link, `$JS.API.CONSUMER.${verb}.${this.options.stream}.${this.options.name}`, request, noConsumer);
  }

  /** Creates or updates the consumer. It returns the ID of a gap that onGap has not seen, and the unacknowledged count. */
  async declare(reported = "") {
    let declared = await this.ask("INFO");
    const { config: old, num_ack_pending: pending = 0 } = declared;
    if (old && (old.ack_policy !== "explicit" || old.deliver_subject)) {
      throw new Refused(`${this.options.name} is not a pull consumer with the ack policy explicit: remove it, or use another name`);
    }
    const marked = old?.metadata?.[gapKey] ?? "";
    let gap = marked === reported ? "" : marked;
    if (!isDeepStrictEqual(old?.filter_subjects, this.config.filter_subjects)) {
      // A restore creates another consumer, with earlier paths.
      if (declared.created === this.declared) {
        throw new Refused(`another process has changed the paths of ${this.options.name}: run one version, or use two names`);
      }
      gap = randomUUID(); // a new or lost consumer, or other paths
    }
    if (gap !== marked || !isDeepStrictEqual({ ...old, ...this.config }, old)) {
      const config = { ...old, ...this.config, filter_subject: "", metadata: { ...old?.metadata, [gapKey]: gap } };
      declared = await this.ask("CREATE", { stream_name: this.options.stream, config, action: old ? "update" : "create" });
    }
    this.declared = declared.created ?? "";
    return { gap, pending };
  }

  /** Returns the messages of a pull. Outside a pool, no earlier message is unacknowledged. */
  async fetch(pending = 0, long = false) {
    const { name, pool, batch, stream } = this.options;
    const count = Math.max(batch, 1, pending);
    const messages = [];
    for await (const message of pull(this.link, `${stream}.${name}`, count, long && pending <= 1)) messages.push(message);
    const ordered = messages.length > 0 && count > 1 && !pool;
    // A message that the handler does not get may be meant for a process that has changed the paths.
    if (ordered || messages.some((message) => typeof this.read(message) !== "object")) {
      const info = await this.ask("INFO");
      const moved = !isDeepStrictEqual(info.config?.filter_subjects, this.config.filter_subjects);
      if (moved || (ordered && info.num_ack_pending !== messages.length)) {
        this.answer(messages, "-NAK");
        throw new Error(moved ? "the consumer has changed" : "earlier changes are not acknowledged yet");
      }
    }
    return messages.sort((a, b) => a.streamSequence - b.streamSequence);
  }

  /**
   * Yields the changes in the messages and reports their gaps. Meanwhile it keeps NATS from delivering them again.
   * @param {Pulled[]} messages
   * @param {Set<string>} handled
   */
  async *deliver(messages, handled) {
    const { onGap, batch } = this.options;
    const items = messages.map((message) => (handled.has(message.identity) ? undefined : this.read(message)));
    const working = setInterval(() => {
      this.answer(messages, "+WPI");
      leaveIfHung(this.link.connection);
    }, 1000).unref();
    try {
      for (let from = 0, to = 1; from < items.length; from = to++) {
        const isGap = items[from] === "gap";
        while (to < items.length && to - from < batch && (items[to] === "gap") === isGap) to++;
        const changes = items.slice(from, to).filter(Boolean);
        if (isGap) await onGap();
        else if (changes.length > 0) yield batch ? changes : changes[0];
        this.answer(messages.slice(from, to), "+ACK");
      }
    } finally {
      clearInterval(working);
    }
  }

  /**
   * Returns the change in a message, "gap", or nothing if the message does not concern the subscription.
   * @param {Pulled} message
   * @returns {StreamChange | "gap" | undefined}
   */
  read({ headers, body }) {
    const { name, roots } = this.options;
    const { "Grove-Kind": kind, "Grove-Gap-Consumers": consumers = name, "Nats-Msg-Id": id = "" } = headers;
    const path = unquote(headers["Grove-Path"] ?? "");
    if (kind === "gap") return consumers.split(" ").includes(name) ? "gap" : undefined;
    if ("Grove-Snapshot" in headers) return; // it follows a gap
    if (kind === "skipped" || "Grove-Path-Truncated" in headers) return "gap";
    if (kind !== "created" && kind !== "changed" && kind !== "deleted" && kind !== "acl") return;
    if (!covered(path, roots)) return;
    if (hasEnvelope(headers, body)) throw new Refused("a message has more than the data: set nats.body to raw");
    if ("Grove-Truncated" in headers) return "gap";
    return { kind, path, data: body, zxid: placeOf(headers).zxid, id, withheld: "Grove-Withheld" in headers };
  }

  /** @type {(messages: Pulled[], word: string) => void} */
  answer(messages, word) {
    try {
      for (const { reply } of messages) this.link.connection.publish(reply, word);
    } catch {} // the connection is closed, which the next request reports
  }
}
