// Requests to the server. The login stays in the memory of this page.

let authorization = "";

/** An error as the server names it, such as NoNode. */
export class Failure extends Error {
  constructor(status, name, message) {
    super(message);
    Object.assign(this, { status, name });
  }
}

/** Logs in, or out if there is no user. */
export function setLogin(user, password) {
  const text = new TextEncoder().encode(user + ":" + password);
  authorization = user ? "Basic " + btoa(String.fromCharCode(...text)) : "";
}

async function send(method, path, query, body, signal) {
  const parameters = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== undefined));
  const headers = authorization ? { Authorization: authorization } : {};
  if (body !== undefined) headers["Content-Type"] = "application/json";
  let response;
  try {
    response = await fetch(`/v1/${path}?${parameters}`,
      { method, headers, signal, credentials: "same-origin", body: body === undefined ? undefined : JSON.stringify(body) });
  } catch (error) {
    if (error.name === "AbortError") throw error;
    throw new Failure(0, "NoAnswer", "the server does not answer");
  }
  if (response.ok) return response;
  const problem = await response.json().catch(() => ({ error: "NoAnswer", message: `status ${response.status}` }));
  throw new Failure(response.status, problem.error, problem.message);
}

export const get = async (path, query = {}) => (await send("GET", path, query)).json();
export const post = async (path, body) => (await send("POST", path, {}, body)).json();
export const put = async (path, body) => (await send("PUT", path, {}, body)).json();
export const remove = async (path, query) => (await send("DELETE", path, query)).json();

/**
 * Follows the changes of all nodes until signal ends it, and connects again when the connection breaks. It calls
 * on(name, content) for each event, and on("lost") when the connection has broken. EventSource cannot send a login.
 */
export async function watch(on, signal) {
  let since;
  while (!signal.aborted) {
    try {
      const response = await send("GET", "watch", { since }, undefined, signal);
      for await (const event of events(response.body)) {
        since = event.id ?? since;
        if (event.name) on(event.name, JSON.parse(event.data));
      }
    } catch (error) {
      if (signal.aborted) return;
    }
    on("lost");
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
}

async function* events(body) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    text += value;
    const parts = text.split("\n\n");
    text = parts.pop();
    for (const part of parts) {
      const fields = Object.fromEntries(part.split("\n").map((line) => [line.slice(0, line.indexOf(":")), line.slice(line.indexOf(":") + 2)]));
      yield { id: fields.id, name: fields.event, data: fields.data };
    }
  }
}
