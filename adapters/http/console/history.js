// The history of a node, with differences and the way back.

import * as api from "./api.js";
import { bytesOf, difference } from "./data.js";
import { ago, button, bytes, element, fill, table, userNames } from "./dom.js";

/** Returns the version before another. A version has 32 bits, and is never -1. */
const previous = (version) => (version === 0 ? -2 : (version - 1) | 0);

/** Shows the history of a node. restore({ version, number, name }) writes an earlier version; null if the caller may not. */
export async function history(path, present, restore) {
  let changes;
  try {
    changes = (await api.get("history", { path })).changes.reverse();
  } catch (error) {
    if (error.name !== "NoHistory" || !error.message.endsWith("keeps one")) return element("p", { class: "quiet" }, error.message);
    return element("p", { class: "quiet" }, "No history is kept of this node. ", element("code", {}, "grove history on PATH"), " keeps one.");
  }
  const shown = element("div", { "aria-live": "polite" });
  const compare = async (...pair) => {
    try {
      const [from, to] = pair.map((one) => one.name);
      const both = await Promise.all(pair.map(async ({ version, number }) => bytesOf(await api.get("version", { path, version, number })) ?? new Uint8Array()));
      fill(shown, element("p", {}, `From version ${from} to ${to}:`), difference(...both));
      shown.scrollIntoView({ block: "nearest" });
    } catch (error) {
      fill(shown, element("p", { class: "error" }, error.message));
    }
  };
  // Versions start at 0 again when a node is created again, so the number of its change names a version.
  const versions = changes.filter((change) => change.kind === "created" || change.kind === "changed");
  const end = changes.findIndex((change) => change.kind === "deleted"), isEarlier = (change) => present !== undefined && end >= 0 && changes.indexOf(change) > end;
  const nameOf = (change) => change.version + (isEarlier(change) ? " of an earlier node" : "");
  const rows = changes.map((change) => {
    const data = versions.includes(change), past = data && (isEarlier(change) || change.version !== present);
    const before = change.kind === "changed" && versions[versions.indexOf(change) + 1];
    const named = (one) => ({ version: one.version, number: one.number, name: nameOf(one) });
    return [
      ago(change.time), change.kind, data ? nameOf(change) : "", userNames(change.who).join(" ") || "–", change.from ?? "–", data ? bytes(change.size) : "",
      element("span", { class: "buttons" },
        before && before.version === previous(change.version) && button("Changes", () => compare(named(before), named(change))),
        past && present !== undefined && button("Compare with now", () => compare(named(change), { version: present, number: versions[0].version === present ? versions[0].number : undefined, name: present })),
        past && restore && button("Restore", () => restore(named(change)))),
    ];
  });
  return element("div", {}, table(["when", "what", "version", "who", "from", "size", ""], rows, { class: "history" }), shown);
}
