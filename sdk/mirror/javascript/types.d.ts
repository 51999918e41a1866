/** What happened to one node. A node whose data is withheld has none. */
export interface Change {
  kind: "created" | "changed" | "deleted";
  path: string;
  data: Uint8Array;
}

/** One step of a copy. It leads to a state that the readable nodes have had, and never into a transaction. */
export interface Update {
  /** The copy has started again, and `changes` creates every node: drop what you have from earlier updates. */
  fresh: boolean;
  changes: Change[];
  /** The whole copy, by path. The next update changes this map. */
  nodes: ReadonlyMap<string, Uint8Array>;
  /** The copy shows the subtree as it was after this transaction. */
  zxid: bigint;
  /** Returns the milliseconds since the server last confirmed this update as current. */
  age(): number;
}

export interface Options {
  /** The server's key `nats.service`. The default is `grove-service`. */
  service?: string;
  /** Stops the loop, which then throws the signal's reason. */
  signal?: AbortSignal;
  /** Receives the cause of each new snapshot or repeated request. The default is `console.warn`. */
  warn?: (message: string) => void;
}

/** The part of a `NatsConnection` of nats.js 3 that the library uses. */
export interface Connection {
  request(subject: string, body: string, options: { timeout: number }): Promise<Message>;
  subscribe(subject: string, options: { callback: (error: Error | null, message: Message) => void }): { unsubscribe(): void };
  publish(subject: string, body: string, options: { reply: string }): void;
  status(): AsyncIterable<{ type: string }>;
  flush(): Promise<void>;
  reconnect(): Promise<void>;
  isClosed(): boolean;
  closed(): Promise<unknown>;
}

/** The part of a `Msg` of nats.js 3 that the library uses. */
export interface Message {
  data: Uint8Array;
  headers?: { code: number } | undefined;
}

/** The server refuses the login or a request. Drop the copy then. */
export class Refused extends Error {}

/**
 * Yields a snapshot of the subtree at `root`, then its changes, and a new snapshot whenever a change may be missing.
 * The server must publish all kinds of changes.
 *
 * With a login to an account, the copy has the nodes that this login may read, and starts again when its roles change that.
 * Any other connection gets what the server publishes. A revoked login throws {@link Refused}, and a closed connection another error.
 */
export function mirror(connection: Connection, root: string, options?: Options): AsyncGenerator<Update, void, undefined>;

/** A change that a subscription delivers. */
export interface StreamChange {
  kind: "created" | "changed" | "deleted" | "acl";
  path: string;
  data: Uint8Array;
  zxid: bigint;
  /** Stays the same if the change is delivered again. */
  id: string;
  /** A client without an account gets no data of a private node. */
  withheld: boolean;
  /** How often Grove has delivered the change, this time included. */
  deliveries: number;
  /** What the writer has said about the transaction, or "". It is as private as the data. */
  message: string;
  /** "import", "copy" or "revert" if that tool has made the transaction, and otherwise "". */
  marker: string;
  /** The zxid of the transaction that a revert undoes, or 0n. */
  reverts: bigint;
  /** Unless it is 0n, the revert also undoes the transactions after this zxid. */
  backTo: bigint;
}

export interface SubscribeOptions extends Options {
  /** Runs at the first start and whenever changes may be missing: read your nodes again there. It may be async. */
  onGap: () => unknown;
  /** All subscriptions of this name share the changes, in any order. */
  pool?: boolean;
  /** The loop gets arrays of up to so many changes, at most 1,000. */
  batch?: number;
  /** @deprecated It has no effect. */
  stream?: string;
  /** @deprecated It has no effect. */
  subject?: string;
}

/**
 * Yields each change at and below the paths, in order and at least once. Grove stores the offset under `name`.
 * A change counts as handled when the loop asks for the next change. So a change comes again if the body throws or breaks.
 * A revoked login throws {@link Refused}, and a closed connection another error.
 */
export function subscribe<O extends SubscribeOptions>(
  connection: Connection,
  name: string,
  paths: string | string[],
  options: O,
): AsyncIterable<O extends { batch: number } ? StreamChange[] : StreamChange>;
