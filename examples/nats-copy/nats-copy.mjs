// Keeps a copy of a subtree through NATS alone, and prints it as one line of JSON whenever it has changed.
//
//   node nats-copy.mjs PATH [URL,URL...]

import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { mirror } from "../../sdk/mirror/javascript/grove-nats.js"; // after npm install: from "grove-nats"

const [root, list = "nats://127.0.0.1:4222", ...more] = process.argv.slice(2);
if (!root?.startsWith("/") || more.length > 0) {
  console.error("usage: node nats-copy.mjs PATH [URL,URL...]");
  process.exit(1);
}

// connectPatiently tries until a server answers, and prints each new cause. The option waitOnFirstConnect would hide them.
async function connectPatiently(options) {
  for (const said = new Set(); ; await sleep(options.reconnectTimeWait)) {
    try {
      return await connect(options);
    } catch (error) {
      if (error.name === "AuthorizationError") throw new Error(`the login is wrong or revoked: ${error.message}`);
      if (!said.has(error.message)) console.error(`cannot connect, trying again: ${error.message}`);
      said.add(error.message);
    }
  }
}

try {
  // nats.js takes neither the login nor the demand for TLS from a URL.
  const urls = list.split(",").map((url) => new URL(url.includes("://") ? url : `nats://${url}`));
  const [user, pass] = [urls[0].username, urls[0].password].map(decodeURIComponent);
  const connection = await connectPatiently({
    servers: urls.map((url) => url.host),
    ...(pass ? { user, pass } : user && { token: user }),
    ...(urls.some((url) => url.protocol === "tls:") && { tls: {} }),
    maxReconnectAttempts: -1,
    // With these times the client soon leaves a member that has died or hangs.
    timeout: 2000,
    reconnectTimeWait: 500,
    pingInterval: 1000,
    maxPingOut: 3,
  });
  const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  for await (const { nodes } of mirror(connection, root)) {
    console.log(JSON.stringify(Object.fromEntries([...nodes].map(([path, data]) => [path, decoder.decode(data)]))));
  }
} catch (error) {
  console.error(error.message);
  process.exit(1);
}
