// Prints each update of JavaScript's mirror for `grove soak --mirror`: soak.mjs ROOT ADDRESS,ADDRESS... CA_FILE [subscribe] <LOGIN
// soak.py describes "subscribe".

import { Buffer } from "node:buffer";
import { text } from "node:stream/consumers";
import { connect } from "@nats-io/transport-node";
import { mirror, subscribe } from "grove-nats";

const [root = "", addresses = "", caFile = "", mode = ""] = process.argv.slice(2);
const [user = "", pass = ""] = (await text(process.stdin)).split(":");
const connection = await connect({
  servers: addresses.split(","),
  tls: { caFile }, // nats.js reads the file for each connection
  user,
  pass,
  pingInterval: 1000,
  maxPingOut: 3,
  timeout: 2000,
  maxReconnectAttempts: -1,
  waitOnFirstConnect: true,
});
const bankNodes = 32;

/** @param {string} line */
const warn = (line) => console.warn(new Date(), line);

/** @type {(fresh: boolean, zxid: bigint, nodes: ReadonlyMap<string, Uint8Array>) => void} */
function show(fresh, zxid, nodes) {
  const encoded = Object.fromEntries([...nodes].map(([path, data]) => [path, Buffer.from(data).toString("base64")]));
  console.log(`{"Fresh":${fresh},"Zxid":${zxid},"Nodes":${JSON.stringify(encoded)}}`);
}

if (mode) {
  const nodes = new Map();
  let last = 0n;
  for await (const changes of subscribe(connection, "javascript", root, { onGap: () => nodes.clear(), batch: 500, warn })) {
    for (const { path, data, zxid } of changes) {
      if (zxid > last && nodes.size === bankNodes) show(false, last, nodes);
      if (path === root || (zxid < last && nodes.size > 0)) continue; // a batch can come again
      nodes.set(path, data);
      last = zxid;
    }
  }
}
for await (const { fresh, zxid, nodes } of mirror(connection, root, { warn })) show(fresh, zxid, nodes);
