// Requests to the server. Each carries the login of the page.

import { showWarnings } from "./notice.js";
import { rulePath } from "./rulepaths.js";

// A proxy may serve the page below a path, so the address of the API is relative to that of this file.
const base = new URL("../v1/", import.meta.url);

// Without HTTP/2, all tabs share six connections to a server, so no tab may keep a connection for its watch.
const sharesConnections = !/^h[23]/.test(performance.getEntriesByType("navigation")[0]?.nextHopProtocol);

let authorization = "", refused, readFailed = false;

/** @param {number} milliseconds */
export const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/** Reports whether a read has failed for a temporary reason since the last call. */
export function takeFailedRead() {
  const failed = readFailed;
  readFailed = false;
  return failed;
}

/** An error as the server names it, such as NoNode. unknown says that a write may have been made; otherwise it was refused. */
export class Failure extends Error {
  constructor(status, name, message, unknown = false) {
    super(message);
    Object.assign(this, { status, name, unknown });
  }

  /** The same request may succeed later. */
  get temporary() {
    return this.status === 0 || this.status > 501;
  }
}

/** Makes the error for a request without an answer of the server. @param {string} method */
const noAnswer = (method, status = 0, why = "the server does not answer") => {
  const unknown = method !== "GET" && (status === 0 || status >= 500);
  return new Failure(status, "NoAnswer", unknown ? `${why}; the change may have been made` : why, unknown);
};

/** These make a login, which is the value of the header Authorization. */
export const basic = (user, password) => "Basic " + btoa(String.fromCharCode(...new TextEncoder().encode(user + ":" + password)));
export const bearer = (token) => "Bearer " + token;

/** Logs in, or out with "". onRefusal(error) is called when the server refuses this login. */
export function setLogin(login, onRefusal) {
  authorization = login;
  refused = onRefusal;
}

/** Asks what a login would gain near a path. It sends one request, because a server counts each with a wrong password. */
export async function tryLogin(login, path) {
  try {
    return await (await send("GET", "whoami", { path, sync: false }, { login })).json();
  } catch (error) {
    if (error.status !== 400 || path === "/") throw error;
    return tryLogin(login, "/"); // the address of the page has no valid path
  }
}

/** Lets a token revoke itself. The request outlasts the page. */
export const revoke = (id, login) => send("DELETE", "tokens", { id }, { signal: AbortSignal.timeout(8000), login, keepalive: true });

/** Sends one request. A login in the options replaces that of the page, and id names a write. */
async function send(method, path, query, { body, signal, login: trial, keepalive = false, id } = {}) {
  const login = trial ?? authorization;
  const parameters = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== undefined));
  const headers = { "Grove-Console": "1" }; // a page of another site cannot send it
  if (login) headers.Authorization = login;
  if (id) headers["Grove-Request"] = id;
  if (body !== undefined) headers["Content-Type"] = "application/json";
  let response;
  try {
    response = await fetch(`${base}${path}?${parameters}`,
      { method, headers, signal, keepalive, credentials: "same-origin", body: body === undefined ? undefined : JSON.stringify(body) });
  } catch (error) {
    if (error.name === "AbortError") throw error;
    throw noAnswer(method);
  }
  if (response.ok) return response;
  const problem = await response.json().catch(() => null);
  const failure = problem?.error && problem.message ? new Failure(response.status, problem.error, problem.message, problem.unknown_outcome === true)
    : noAnswer(method, response.status, `the server or a proxy answers with status ${response.status}`);
  failure.fromReceipt = response.headers.has("Grove-Receipt");
  const refusesLogin = failure.status === 401 || failure.name === "Busy" && failure.status === 429;
  if (refusesLogin && login && !trial && login === authorization) refused(failure);
  throw failure;
}

const pausesBeforeAsking = [0, 500, 1500]; // milliseconds

/** Sends a write, and returns its answer. If the answer is lost, the page asks the member for the answer to this very request. */
async function confirmed(method, path, query, body, login) {
  const id = body?.dry_run ? undefined : crypto.getRandomValues(new Uint32Array(4)).join("-"), sender = login ?? authorization;
  const decode = (response) => response.json().catch(() => Promise.reject(noAnswer(method)));
  try {
    return await decode(await send(method, path, query, { body, login, id }));
  } catch (lost) {
    if (!id || lost.name !== "NoAnswer" || !lost.unknown) throw lost;
    for (const pause of pausesBeforeAsking) {
      await sleep(pause);
      try {
        const response = await send("GET", "../console/answer", {}, { login: sender, id });
        if (response.headers.has("Grove-Receipt")) return await decode(response);
      } catch (error) {
        if (error.fromReceipt && error.name !== "NoAnswer") throw error;
      }
    }
    throw lost;
  }
}

/** Returns the answer to a write, and shows its warnings of validators. The answer to a copy has them as texts, among others. */
async function write(...request) {
  const login = authorization, answer = await confirmed(...request);
  if (login !== authorization) throw new Failure(401, "LoginEnded", "the last login's change was made", true); // the answer may have a token
  const needsPath = ({ validator, path, reason }) => !reason.startsWith(`${path}: `) && path !== rulePath(validator);
  const describe = (one) => `warning of ${one.validator}: ${needsPath(one) ? `${one.path}: ` : ""}${one.reason}`;
  showWarnings((answer.warnings ?? []).map((one) => (one.reason === undefined ? one : describe(one))).filter((text) => text.startsWith("warning of ")));
  return answer;
}

/** Returns the answer to a read. @param {string} path */
export async function get(path, query = {}, signal = undefined) {
  try {
    return await (await send("GET", path, query, { signal })).json().catch((error) => Promise.reject(signal?.aborted ? error : noAnswer("GET")));
  } catch (error) {
    readFailed ||= error.temporary;
    throw error;
  }
}

/**
 * Reads a list page by page, until it has 5,000 entries. more says that the server has further entries.
 * @param {string} route also the key of the entries in an answer
 * @returns {Promise<{entries: any[], more: boolean, pages: any[]}>}
 */
export async function getAll(route, query = {}, signal = undefined) {
  const pages = [], entries = [];
  do {
    pages.push(await get(route, { ...query, after: pages.at(-1)?.next }, signal));
    entries.push(...pages.at(-1)[route]);
  } while (pages.at(-1).next && entries.length < 5000);
  return { entries, more: Boolean(pages.at(-1).next), pages };
}

export const compute = async (path, body) => (await send("POST", path, {}, { body })).json(); // changes nothing
export const post = (path, body, login = undefined) => write("POST", path, {}, body, login); // for a login

/** Sends the writes of a form, each with the message that the user has typed there. */
export class Writer {
  /** @param {HTMLInputElement} input has the message */
  constructor(input) {
    this.input = input;
  }

  send(method, path, query, body = undefined, login = undefined) {
    return write(method, path, { ...query, message: this.input.value.trim() || undefined }, body, login);
  }

  post(path, body, login = undefined) {
    return this.send("POST", path, {}, body, login);
  }

  change(path, query, body, login = undefined) {
    return this.send("PATCH", path, query, body, login);
  }

  put(path, body) {
    return this.send("PUT", path, {}, body);
  }

  remove(path, query) {
    return this.send("DELETE", path, query);
  }

  /** Makes operations in one transaction. An error does not number the operations, which the user has not seen. */
  async transact(ops) {
    try {
      return await this.post("multi", { ops });
    } catch (error) {
      error.message = error.message.replace(/^ops\[\d+\]: /, "");
      throw error;
    }
  }
}

/**
 * Follows the changes of all nodes until signal ends it, and connects again when the connection breaks. It calls
 * on(name, content) for each event. Without HTTP/2 it fetches the new events about once a second. EventSource cannot send a login.
 */
export async function watch(on, signal) {
  let since;
  while (!signal.aborted) {
    try {
      const response = await send("GET", "watch", { since }, { signal });
      for await (const event of events(response.body, sharesConnections)) {
        since = event.id ?? since;
        if (event.name) on(event.name, JSON.parse(event.data));
      }
    } catch {
      if (signal.aborted) return;
    }
    await sleep(700);
  }
}

/** Yields the events of a stream. With briefly it closes the stream after a pause in the events, or after half a second. */
async function* events(body, briefly) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader(), end = Date.now() + 500;
  let text = "";
  for (;;) {
    const { done, value } = await (briefly && text === "" ? Promise.race([reader.read(), sleep(150).then(() => ({ done: true }))]) : reader.read());
    if (done) return reader.cancel();
    text += value;
    const parts = text.split("\n\n");
    text = parts.pop();
    for (const part of parts) {
      const fields = Object.fromEntries(part.split("\n").map((line) => [line.slice(0, line.indexOf(":")), line.slice(line.indexOf(":") + 2)]));
      yield { id: fields.id, name: fields.event, data: fields.data };
    }
    if (briefly && parts.length > 0 && Date.now() > end) return reader.cancel();
  }
}
