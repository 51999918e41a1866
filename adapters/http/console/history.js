// The history of a node, with differences and the way back.

import * as api from "./api.js";
import { bytesOf, textOf } from "./data.js";
import { difference } from "./diff.js";
import { ago, bytes, element, fill, table } from "./dom.js";

/** Shows the history of a node. restore(version) writes an earlier version; null if the caller may not. */
export async function history(path, present, restore) {
  let changes;
  try {
    changes = (await api.get("history", { path })).changes.reverse();
  } catch (error) {
    if (error.name !== "NoHistory") return element("p", { class: "quiet" }, error.message);
    return element("p", { class: "quiet" }, "No history is kept of this node. ", element("code", {}, "grove history on PATH"), " keeps one.");
  }
  const shown = element("div", { "aria-live": "polite" });
  const compare = async (from, to) => {
    try {
      const both = await Promise.all([from, to].map(async (version) => bytesOf(await api.get("version", { path, version })) ?? new Uint8Array()));
      const texts = both.map(textOf), equal = both[0].length === both[1].length && both[0].every((byte, i) => byte === both[1][i]);
      if (equal) fill(shown, element("p", {}, `Versions ${from} and ${to} have the same data.`));
      else if (texts.includes(null)) fill(shown, element("p", {}, `Versions ${from} and ${to} differ, and are not both text.`));
      else fill(shown, element("p", {}, `From version ${from} to ${to}:`), difference(...texts));
      shown.scrollIntoView({ block: "nearest" });
    } catch (error) {
      fill(shown, element("p", { class: "error" }, error.message));
    }
  };
  // The server finds data by its version. Versions start at 0 again when a node is created again, and then the number means
  // the latest change that has it. An earlier change with that number gets no buttons, since they would show other data.
  const hasData = (change) => change.kind === "created" || change.kind === "changed";
  const latest = (version) => changes.findIndex((change) => hasData(change) && change.version === version);
  const rows = changes.map((change, i) => {
    const data = hasData(change);
    const found = latest(change.version) === i;
    const before = found && change.kind === "changed" && latest(change.version - 1) > i;
    return [
      ago(change.time), change.kind, data ? String(change.version) : "", change.who.join(" ") || "–", change.from ?? "–", data ? bytes(change.size) : "",
      element("span", { class: "buttons" },
        before && element("button", { type: "button", click: () => compare(change.version - 1, change.version) }, "Changes"),
        found && present !== undefined && change.version !== present && element("button", { type: "button", click: () => compare(change.version, present) }, "Compare with now"),
        found && restore && change.version !== present && element("button", { type: "button", click: () => restore(change.version) }, "Restore")),
    ];
  });
  return element("div", {}, table(["when", "what", "version", "who", "from", "size", ""], rows, { class: "history" }), shown);
}
