// A program in TypeScript that uses each export. tsc must accept it, and must find each expected error.

import { connect } from "@nats-io/transport-node";
import { type Change, mirror, type Options, Refused, type StreamChange, subscribe, type Update } from "grove-nats";

const connection = await connect();
const options: Options = { service: "grove-service", signal: AbortSignal.timeout(1000), warn: console.error };

function show({ fresh, changes, nodes }: Update): void {
  const deleted: Change[] = changes.filter((change) => change.kind === "deleted");
  console.log(fresh, deleted, new TextDecoder().decode(nodes.get("/app")));
}

try {
  for await (const update of mirror(connection, "/app", options)) {
    show(update);
    // @ts-expect-error: only the library changes the copy
    update.nodes.clear();
    // @ts-expect-error: a gap is not a change
    update.changes.some((change) => change.kind === "gap");
  }
} catch (error) {
  if (error instanceof Refused) console.error(error.message);
}

const onGap = async () => console.log("changes may be missing");
for await (const change of subscribe(connection, "printer", "/app", { onGap })) console.log(change.path, change.zxid + 1n, change.deliveries);
for await (const changes of subscribe(connection, "archiver", ["/app"], { onGap, batch: 100, service: "events", stream: "GROVE" })) {
  console.log(changes.map(({ id }: StreamChange) => id));
}

// @ts-expect-error: a subscriber must decide what a gap does
subscribe(connection, "printer", "/app", {});

// @ts-expect-error: a URL is not a connection
mirror("nats://localhost", "/app");
