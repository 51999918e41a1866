// Runs a subscription of the JavaScript library. subscriptions.py describes the arguments and the output.

import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { subscribe } from "./sdk/mirror/javascript/grove-nats.js";

const [login, urls, name, mode, fault, ...paths] = process.argv.slice(2);
const [user, pass] = login.split(":");
const servers = urls.split(",").map((url) => new URL(url).host);
const connection = await connect({ servers, user, pass, tls: {}, noRandomize: true, maxReconnectAttempts: -1 });

/** @param {unknown[]} event */
const say = (...event) => console.log(JSON.stringify(event));

(async () => {
  for await (const { type } of connection.status()) if (type === "reconnect") say("moved");
})();
process.stdin.once("data", () => {
  for (let i = 0; i < 16; i++) connection.publish("flood", new Uint8Array(2 ** 20));
});

function onGap() {
  say("gap");
  if (fault === "gap") process.exit(1);
}

for await (const got of subscribe(connection, name, paths, { onGap, pool: mode === "pool", batch: mode === "batch" ? 10 : 0 })) {
  const changes = mode === "batch" ? got : [got];
  say("call", changes.length);
  for (const { kind, path, data, id, zxid, deliveries } of changes) {
    say("change", kind, path, String(data), id, Number(zxid), deliveries);
    if (String(data) === fault) throw new Error("the handler fails");
    if (String(data) === "slow") say(await sleep(8000, "finished"));
  }
}
