// Prints each update of JavaScript's mirror for `grove soak --mirror`: soak.mjs ROOT ADDRESS,ADDRESS... CA_FILE <LOGIN

import { Buffer } from "node:buffer";
import { text } from "node:stream/consumers";
import { connect } from "@nats-io/transport-node";
import { mirror } from "grove-nats";

const [root = "", addresses = "", caFile = ""] = process.argv.slice(2);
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
for await (const { fresh, zxid, nodes } of mirror(connection, root, { warn: (line) => console.warn(new Date(), line) })) {
  const encoded = Object.fromEntries([...nodes].map(([path, data]) => [path, Buffer.from(data).toString("base64")]));
  console.log(`{"Fresh":${fresh},"Zxid":${zxid},"Nodes":${JSON.stringify(encoded)}}`);
}
