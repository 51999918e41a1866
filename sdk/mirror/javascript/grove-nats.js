// Subscribes to Grove's changes through NATS, or keeps a copy of a subtree. types.d.ts describes the exports.
//
// This file imports only modules of Node.js. npm installs a directory as a link, and Node.js would then look for other
// packages in the clone instead of the user's project.

import { Buffer } from "node:buffer";
import { randomUUID } from "node:crypto";
import { unescape as unquote } from "node:querystring";
import { setTimeout as sleep } from "node:timers/promises";

/** @import { Change, Connection, Message, StreamChange, SubscribeOptions, Update } from "./types.js" */
/** @typedef {{ link: Link, root: string, service: string, signal: AbortSignal | undefined }} Source */
/** @typedef {{ path: string, data?: string, data_base64?: string, data_truncated?: boolean }} PageNode */
/** @typedef {{ zxid: string, nodes: PageNode[], next?: string, follow?: { after: string } }} Page A page of a snapshot. */
/** @typedef {{ headers: Record<string, string>, body?: string, body_base64?: string }} FollowedMessage */
/** @typedef {{ after: string, current: boolean, messages: FollowedMessage[] }} Followed */
/**
 * @typedef {object} Item A change in a reply to the request next. A gap has only kind and id.
 * @property {StreamChange["kind"] | "gap"} kind
 * @property {string} id
 * @property {string} path
 * @property {string} zxid
 * @property {number} deliveries
 * @property {string} [data]
 * @property {string} [data_base64]
 * @property {boolean} [withheld]
 * @property {string} [message]
 * @property {string} [marker]
 * @property {string} [reverts]
 * @property {string} [back_to]
 */
/** @typedef {{ ack: string, wait_ms: number, changes: Item[], outdated?: boolean }} Next */
/** @typedef {Record<string, unknown> & { wait_ms?: number }} Request */

// The times are in milliseconds.
const timeout = 3000; // of a ping, and of a request beyond the time for which it asks the server to wait
const pingTime = 2000; // between two pings of a connection
const connectTime = 2000; // of an attempt to reconnect
const defaultConnectTime = 20_000; // of nats.js
const firstPause = 20; // after a failed request; it doubles up to longestPause
const longestPause = 500;
const pollTime = 500; // the least time from a request of a copy that has brought nothing to the next one
const resumeTime = 15_000; // for which a copy repeats a failed request before it starts again
const prefetchTime = 200; // in which the loop should finish a page, because a crash repeats that page
const renewTime = 1000; // between two renewals of the claim while the loop's body runs
const trustTime = 2000; // after which the loop gets no change without a renewal; a claim lasts 5 s
const finalCodes = [-6, -8, -102, -115, -124]; // another attempt would get these again
const maxBatch = 1000;

export class Refused extends Error {
  name = "Refused";
}

/**
 * @typedef {object} Protocol The private part of a connection of nats.js.
 * @property {boolean} connected
 * @property {{ timeout?: number, inboxPrefix?: string }} options
 * @property {{ socket?: { destroy(): void } }} transport
 * @property {{ next(): unknown, getCurrentServer(): unknown, selectServer(): unknown }} servers
 */

/**
 * Sends one request at a time, and stops listening when it gives up a request. NATS then tells Grove that nobody has heard
 * the reply, and the next process gets those changes at once. The connection's own inbox would hear and drop them.
 */
class Inbox {
  subject = "";
  /** @type {{ unsubscribe(): void } | undefined} */
  subscription;
  /** @type {((error: Error | null, reply?: Message) => void) | undefined} It ends the request that waits. */
  settle;

  /** @param {Link} link */
  constructor(link) {
    this.link = link;
  }

  /** @type {Connection["request"]} */
  request(subject, body, options) {
    const { connection, protocol } = this.link;
    if (this.settle) this.close();
    if (!this.subscription) {
      this.subject = `${protocol?.options.inboxPrefix || "_INBOX"}.${randomUUID()}`;
      this.subscription = connection.subscribe(this.subject, { callback: (error, reply) => this.settle?.(error, reply) });
    }
    connection.publish(subject, body, { reply: this.subject });
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => this.close(), options.timeout);
      this.settle = (error, reply) => {
        clearTimeout(timer);
        this.settle = undefined;
        if (!error && reply && reply.headers?.code !== 503) resolve(reply);
        else reject(error ?? new Error("no responders"));
      };
    });
  }

  close() {
    this.settle?.(new Error("timeout"));
    this.subscription?.unsubscribe();
    this.subscription = undefined;
  }
}

/** Sends the requests of all copies and subscriptions of a connection, and leaves a member that hangs. */
class Link {
  /** @type {WeakMap<Connection, Link>} */
  static all = new WeakMap();
  users = 0;
  connected = true;
  changes = 0; // how often the connection has broken or returned
  /** @type {Set<() => void>} They run at the next of those changes. */
  listeners = new Set();

  /**
   * Returns the link of a connection. The caller decrements users when it ends.
   * @param {Connection} connection
   */
  static use(connection) {
    const link = Link.all.get(connection) ?? new Link(connection);
    Link.all.set(connection, link);
    link.users++;
    return link;
  }

  /** @param {Connection} connection */
  constructor(connection) {
    this.connection = connection;
    this.protocol = /** @type {{ protocol?: Protocol }} */ (connection).protocol;
    this.prepareReconnect();
    this.watch();
    this.ping();
  }

  async watch() {
    for await (const { type } of this.connection.status()) {
      if (type === "disconnect" || type === "reconnect") {
        this.connected = type === "reconnect";
        this.changes++;
        for (const listener of this.listeners) listener();
      }
      if (type === "reconnect" || type === "update") this.prepareReconnect();
    }
    await this.connection.closed();
    for (const listener of this.listeners) listener();
  }

  /**
   * Keeps the next reconnect from waiting for a member that hangs. nats.js would try the same member first, for 20 seconds.
   * Only the call of connect can change that with public options.
   */
  prepareReconnect() {
    if (!this.protocol?.connected) return;
    const { options, servers } = this.protocol;
    if ((options.timeout ?? defaultConnectTime) === defaultConnectTime) options.timeout = connectTime;
    if (servers.next() === servers.getCurrentServer()) servers.selectServer(); // moves it to the end
  }

  async ping() {
    while (!this.connection.isClosed()) {
      await sleep(pingTime, undefined, { ref: false });
      if (this.users > 0 && this.connected) await this.leaveIfHung();
    }
  }

  /** Makes the connection move to another member unless its member answers a ping. */
  async leaveIfHung() {
    const { changes } = this;
    const pong = Promise.allSettled([this.connection.flush()]);
    // It waits in steps, so that a blocked event loop does not count against the member.
    for (let step = 0; step < 10; step++) if (await Promise.race([pong, sleep(timeout / 10, undefined, { ref: false })])) return;
    if (this.changes !== changes) return;
    const socket = this.protocol?.transport.socket;
    this.connection.reconnect().catch(() => {}); // it fails only if the program closes the connection
    socket?.destroy(); // before version 3.5, nats.js would wait until the member has read all data
  }

  /**
   * Returns the result of a promise, or nothing if the connection breaks or returns first. It throws if the signal aborts.
   * @template Result
   * @param {Promise<Result>} promise
   * @param {AbortSignal | undefined} signal
   * @returns {Promise<Result | undefined>}
   */
  async unlessChanged(promise, signal) {
    let wake = () => {};
    try {
      return await new Promise((resolve, reject) => {
        wake = () => (signal?.aborted ? reject(signal.reason) : resolve(undefined));
        this.listeners.add(wake);
        signal?.addEventListener("abort", wake);
        promise.then(resolve, reject);
      });
    } finally {
      this.listeners.delete(wake);
      signal?.removeEventListener("abort", wake);
    }
  }

  /**
   * Returns the reply to a request, or throws the error in it. A request is lost when the connection breaks.
   * @template Reply
   * @param {string} subject
   * @param {Request} request
   * @param {AbortSignal} [signal]
   * @param {Pick<Connection, "request">} [sender]
   * @returns {Promise<Reply>}
   */
  async ask(subject, request, signal, sender = this.connection) {
    signal?.throwIfAborted();
    const options = { timeout: (request.wait_ms ?? 0) + timeout };
    // Without a connection, nats.js might send the request later, beside its repetition.
    const message = this.connected && (await this.unlessChanged(sender.request(subject, JSON.stringify(request), options), signal));
    if (!message) throw new Error("the connection to NATS is interrupted");
    // A zxid has 64 bits, and a number would round it. Inside a JSON string the quotes are escaped, so data never matches.
    const reply = JSON.parse(new TextDecoder().decode(message.data).replace(/"zxid":\s*(\d+)/, '"zxid":"$1"'));
    if (reply.error) throw new (finalCodes.includes(reply.error.code) ? Refused : Error)(reply.error.text);
    return reply;
  }

  /**
   * Repeats a request while again accepts its errors. It returns the reply, and when the last attempt was sent.
   * @template Reply
   * @param {string} subject
   * @param {Request} request
   * @param {AbortSignal | undefined} signal
   * @param {(error: unknown) => boolean} again
   * @param {Inbox} [inbox]
   * @returns {Promise<{ reply: Reply, sent: number }>}
   */
  async insist(subject, request, signal, again, inbox) {
    for (let pause = firstPause; ; pause = Math.min(2 * pause, longestPause)) {
      const sent = performance.now();
      try {
        return { reply: await this.ask(subject, request, signal, inbox), sent };
      } catch (error) {
        await this.throwIfFinal(error, signal);
        if (!again(error)) throw error;
      }
      await this.unlessChanged(sleep((pause * (1 + Math.random())) / 2), signal); // programs take turns
    }
  }

  /**
   * Throws if no further attempt can succeed after the error.
   * @param {unknown} error
   * @param {AbortSignal | undefined} signal
   */
  async throwIfFinal(error, signal) {
    signal?.throwIfAborted();
    if (error instanceof Refused || error instanceof TypeError || error instanceof SyntaxError) throw error;
    if (!this.connection.isClosed()) return;
    const cause = (await this.connection.closed()) ?? new Error("the connection to NATS is closed", { cause: error });
    if (cause instanceof Error && cause.name === "AuthorizationError") {
      throw new Refused(`the login is wrong or revoked: ${cause.message}`, { cause });
    }
    throw cause;
  }
}

/** Returns the bytes that a reply has as text or in base64. */
function decode(text = "", base64 = "") {
  return base64 ? Buffer.from(base64, "base64") : Buffer.from(text);
}

/** The copy from one snapshot, and the changes that it does not show yet. */
class Copy {
  /** @type {{ zxid: bigint, change: Change }[]} */
  held = [];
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
   * Keeps the change in a message, if it concerns the copy. It throws to ask for a new snapshot.
   * @param {FollowedMessage} message
   */
  hold({ headers, body, body_base64 }) {
    const kind = headers["Grove-Kind"];
    const zxid = BigInt(headers["Grove-Zxid"] ?? 0);
    const path = unquote(headers["Grove-Path"] ?? ""); // unlike decodeURIComponent, this accepts a truncated escape
    if (kind === "gap") throw new Error("a gap: changes are missing, or the login has other rights");
    if (zxid <= BigInt(this.start.zxid) || kind === "progress" || (path && !`${path}/`.startsWith(this.root.replace(/\/*$/, "/")))) return;
    // Another kind is a skipped change, or an ACL that may hide or reveal data.
    if (kind !== "created" && kind !== "changed" && kind !== "deleted") throw new Error(`a message of the kind ${kind}`);
    if ("Grove-Truncated" in headers || "Grove-Path-Truncated" in headers) throw new Error("a message is truncated");
    this.held.push({ zxid, change: { kind, path, data: decode(body, body_base64) } });
  }

  /**
   * Applies the transactions that are complete with a reply, and returns their update if there are any.
   * @param {Followed} reply
   * @param {number} began the time of its request
   * @returns {Update[]}
   */
  release({ after, current }, began) {
    const unfinished = BigInt(/^(\d+)-/.exec(after)?.[1] ?? 0);
    const complete = this.held.splice(0, this.held.filter(({ zxid }) => zxid !== unfinished).length);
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
  const link = Link.use(connection);
  const source = { link, root, service, signal };
  try {
    for (;;) {
      try {
        const began = performance.now();
        const copy = new Copy(root, await load(source));
        const created = [...copy.nodes].map(([path, data]) => /** @type {Change} */ ({ kind: "created", path, data }));
        yield copy.update(true, created, BigInt(copy.start.zxid), began);
        yield* follow(source, copy);
      } catch (error) {
        await link.throwIfFinal(error, signal);
        warn(`the copy of ${root} is starting again: ${error}`);
      }
      await sleep(500 + 1000 * Math.random()); // copies that have failed together take turns
    }
  } finally {
    link.users--;
  }
};

/**
 * Returns the last page of a snapshot, which says where the changes continue, and the nodes of all pages.
 * @param {Source} source
 */
async function load({ link, root, service, signal }) {
  /** @type {Map<string, Uint8Array>} */
  const nodes = new Map();
  for (let subject = `${service}.snapshot`; ; ) {
    /** @type {Page} */
    const page = await link.ask(subject, { path: root }, signal);
    for (const node of page.nodes) {
      if (node.data_truncated) throw new Error(`the data of ${node.path} is larger than a message of NATS`);
      nodes.set(node.path, decode(node.data, node.data_base64));
    }
    if (page.next) subject = page.next;
    else if (page.follow) return { start: page, nodes };
    else throw new Error("a copy without an account needs Grove 0.11 or later");
  }
}

/**
 * Yields the changes after the snapshot, until some may be missing. It repeats a request while the connection moves to
 * another member, or while that member catches up.
 * @param {Source} source
 * @param {Copy} copy
 */
async function* follow({ link, service, signal }, copy) {
  const request = { ...copy.start.follow, wait_ms: 1000 };
  for (;;) {
    const began = performance.now();
    /** @type {{ reply: Followed }} */
    const { reply } = await link.insist(`${service}.follow`, request, signal, () => performance.now() - began < resumeTime);
    request.after = reply.after;
    for (const message of reply.messages) copy.hold(message);
    yield* copy.release(reply, began);
    // The server answers at once while many requests of the login wait.
    if (reply.messages.length === 0) await sleep(Math.max(0, began + pollTime - performance.now()));
  }
}

/** @type {(connection: Connection, name: string, paths: string | string[], options: SubscribeOptions) => AsyncIterable<unknown>} */
export const subscribe = (connection, name, paths, options) => {
  const roots = [paths].flat();
  const batch = options?.batch ?? 0;
  if (typeof options?.onGap !== "function") throw new TypeError("onGap must be a function that reads your nodes again");
  if (!/^[^\s.*>/\\]{1,255}$/.test(name)) {
    throw new RangeError(`the name "${name}" must have 1 to 255 characters, and no space or any of . * > / \\`);
  }
  if (roots.length === 0 || !roots.every((root) => /^(\/|(\/[^/]+)+)$/.test(root))) {
    throw new RangeError(`the paths [${roots}] must be absolute paths of nodes, such as /shop`);
  }
  if (!Number.isInteger(batch) || batch < 0 || batch > maxBatch) throw new RangeError(`batch must be at most ${maxBatch}, and not negative`);
  // Each loop gets its own reader, so it never acknowledges a change of a failed loop.
  return { [Symbol.asyncIterator]: () => read(connection, name, roots, options) };
};

/**
 * Yields the changes for one loop.
 * @param {Connection} connection
 * @param {string} name
 * @param {string[]} paths
 * @param {SubscribeOptions} options
 */
async function* read(connection, name, paths, { onGap, pool, batch = 0, service = "grove-service", signal, warn = console.warn }) {
  const link = Link.use(connection);
  const claim = new Claim(link, `${service}.next`, { name, paths, pool: Boolean(pool) }, warn);
  const request = { max: batch || 1, wait_ms: 1000 };
  try {
    for (;;) {
      const { changes, wait_ms } = await claim.next(request, signal);
      request.wait_ms = wait_ms;
      if (changes.length === 0) {
        await sleep(firstPause); // a server that does not wait must not cause a busy loop
        continue;
      }
      const began = performance.now();
      const delivered = new AbortController();
      claim.keep(delivered.signal).catch(() => {}); // the next request for changes gets a final error again
      try {
        for (let items = await claim.take(batch || 1, signal); items[0]; items = await claim.take(batch || 1, signal)) {
          if (items[0].kind === "gap") await onGap();
          else yield batch ? items.map(changeOf) : changeOf(items[0]);
          claim.unhandled.splice(0, items.length);
        }
      } finally {
        delivered.abort();
      }
      const fit = Math.floor((prefetchTime * changes.length) / Math.max(performance.now() - began, 0.1));
      if (!batch && !pool) request.max = Math.min(Math.max(fit, 1), 4 * request.max, maxBatch);
    }
  } finally {
    await claim.giveBack(batch > 0);
    link.users--;
  }
}

/** @param {Item} item */
function changeOf({ kind, path, data, data_base64, zxid, id, withheld = false, deliveries, ...rest }) {
  const { message = "", marker = "", reverts = "0", back_to = "0" } = rest;
  const note = { message, marker, reverts: BigInt(reverts), backTo: BigInt(back_to) };
  return { kind, path, data: decode(data, data_base64), zxid: BigInt(zxid), id, withheld, deliveries, ...note };
}

/** The page of changes that Grove has given to one loop. */
class Claim {
  ack = "";
  /** @type {Item[]} It is empty once another process has got the page. */
  unhandled = [];
  confirmed = 0; // when the request was sent that has last made or renewed the claim

  /**
   * @param {Link} link
   * @param {string} subject
   * @param {{ name: string, paths: string[], pool: boolean }} fields of each request
   * @param {(message: string) => void} warn
   */
  constructor(link, subject, fields, warn) {
    this.link = link;
    this.subject = subject;
    this.fields = fields;
    this.warn = warn;
    this.inbox = new Inbox(link);
  }

  /** @type {(request: Request, signal: AbortSignal | undefined, inbox?: Inbox) => Promise<{ reply: Next, sent: number }>} */
  insist(request, signal, inbox) {
    let logged = "";
    /** @param {unknown} error */
    const log = (error) => {
      if (`${error}` !== logged) this.warn(`the subscription ${this.fields.name} is trying again: ${error}`);
      logged = `${error}`;
      return true;
    };
    return this.link.insist(this.subject, { ...this.fields, ack: this.ack, ...request }, signal, log, inbox);
  }

  /**
   * Acknowledges the page, and returns the next.
   * @param {Request} request
   * @param {AbortSignal | undefined} signal
   */
  async next(request, signal) {
    const { reply, sent } = await this.insist(request, signal, this.inbox);
    this.ack = reply.ack;
    this.unhandled = [...reply.changes];
    this.confirmed = sent;
    return reply;
  }

  /**
   * Returns the next gap or the next changes of the page, if this process still has the claim on them.
   * @param {number} count
   * @param {AbortSignal | undefined} signal
   */
  async take(count, signal) {
    signal?.throwIfAborted();
    if (performance.now() - this.confirmed > trustTime) await this.renew(signal);
    const items = this.unhandled.slice(0, count);
    const gap = items.findIndex(({ kind }) => kind === "gap");
    return gap < 0 ? items : items.slice(0, gap || 1);
  }

  /**
   * Renews the claim until the signal aborts.
   * @param {AbortSignal} signal
   */
  async keep(signal) {
    for (;;) {
      await sleep(renewTime, undefined, { signal, ref: false });
      await this.renew(signal);
    }
  }

  /**
   * Acknowledges the handled changes, and keeps the others with this process. It drops them if another process has them.
   * @param {AbortSignal | undefined} signal
   */
  async renew(signal) {
    if (!this.unhandled[0]) return;
    const { reply, sent } = await this.insist({ working: this.unhandled[0].id }, signal);
    signal?.throwIfAborted(); // the reply may belong to the previous page
    this.confirmed = Math.max(this.confirmed, sent);
    if (reply.outdated) this.unhandled = [];
  }

  /**
   * Acknowledges the handled changes, and lets the next process have the others at once.
   * @param {boolean} batch the loop has got all of the others
   */
  async giveBack(batch) {
    this.inbox.close();
    const request = { ...this.fields, ack: this.ack, max: 0, ...(this.unhandled[0] && { unfinished: this.unhandled[0].id, batch }) };
    if (this.ack) await this.link.ask(this.subject, request).catch(() => {}); // without it, the claim expires
  }
}
