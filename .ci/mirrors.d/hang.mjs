// Checks that a subscription that waits leaves a member that hangs within 10 seconds: node hang.mjs
// The connection knows that member by two addresses, and has the default timeouts of nats.js.

import { once } from "node:events";
import { createServer } from "node:net";
import { connect } from "@nats-io/transport-node";
import { subscribe } from "grove-nats";

const limit = 10_000;
let hung = 0; // when the member stopped answering

/** Returns the address of a server that accepts logins, and answers no request. */
async function serve(healthy = false) {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    if (hung && !healthy) return;
    socket.write('INFO {"version":"2.10.0","headers":true,"max_payload":1048576}\r\n');
    socket.on("data", (data) => {
      if (data.includes("PING") && (healthy || !hung)) socket.write("PONG\r\n");
      if (!data.includes("PUB grove-service.next")) return;
      hung ||= performance.now();
      if (!healthy) return;
      console.log(`a subscription of JavaScript asks another member after ${Math.round(performance.now() - hung)} ms`);
      process.exit(0);
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return `127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;
}

const servers = [await serve(), await serve(), await serve(true)];
const connection = await connect({ servers, noRandomize: true, maxReconnectAttempts: -1 });
setTimeout(() => {
  console.log("FAILED: a subscription of JavaScript stays with a member that hangs");
  process.exit(1);
}, limit);
for await (const change of subscribe(connection, "printer", "/app", { onGap() {}, warn() {} })) console.log(change);
