// Runs one mirror of /app for each service, and prints its events for cases.py: node events.mjs URL SERVICE...
// events.py does the same in Python.

import { connect } from "@nats-io/transport-node";
import { mirror, Refused } from "grove-nats";

/** @param {Uint8Array} data */
const hex = (data) => Buffer.from(data).toString("hex");

/**
 * @param {string} url
 * @param {string} service
 */
async function trace(url, service) {
  /** @param {unknown[]} event */
  const report = (...event) => console.log(JSON.stringify([service, event]));
  const connection = await connect({ servers: url });
  const stop = new AbortController();
  try {
    for await (const update of mirror(connection, "/app", { service, signal: stop.signal })) {
      const changes = update.changes.map(({ kind, path, data }) => [kind, path, hex(data)]);
      const nodes = Object.fromEntries([...update.nodes].map(([path, data]) => [path, hex(data)]));
      report(update.fresh ? "fresh" : "update", changes, nodes, String(update.zxid), update.age() / 1000);
      JSON.stringify(structuredClone(update)); // as a program may
      if (update.nodes.has("/app/close")) await connection.close();
      if (update.nodes.has("/app/stop")) setTimeout(() => stop.abort(), 100);
    }
  } catch (error) {
    if (error instanceof Refused) report("refused");
    else report(error === stop.signal.reason ? "stopped" : "failed");
  }
}

const [url = "", ...services] = process.argv.slice(2);
await Promise.all(services.map((service) => trace(url, service)));
