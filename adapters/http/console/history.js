// The history of a node and the transactions of a subtree, with differences and the way back.

import * as api from "./api.js";
import { difference, read, readIfExists, unified } from "./data.js";
import { Dialog } from "./dialog.js";
import { ago, badge, button, bytes, count, element, fill, nodeLink, say, table, userNames, zxidText } from "./dom.js";
import { noteOf } from "./message.js";
import { inform } from "./notice.js";
import { throttled } from "./poll.js";
import { revert } from "./subtree.js";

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
      const both = await Promise.all(pair.map(async ({ version, number }) => (await read("version", { path, version, number })).bytes));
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
  const named = (one) => ({ version: one.version, number: one.number, name: nameOf(one) });
  const rows = changes.map((change) => {
    const data = versions.includes(change), past = data && (isEarlier(change) || change.version !== present);
    const before = change.kind === "changed" && versions[versions.indexOf(change) + 1];
    return [
      ago(change.time), change.kind, data ? nameOf(change) : "", userNames(change.who).join(" ") || "–", change.from ?? "–", data ? bytes(change.size) : "",
      change.zxid > 0 && element("code", {}, zxidText(change.zxid)), noteOf(change),
      element("span", { class: "buttons" },
        before && before.version === previous(change.version) && button("Changes", () => compare(named(before), named(change))),
        past && present !== undefined && button("Compare with now", () => compare(named(change), { version: present, number: versions[0].version === present ? versions[0].number : undefined, name: present })),
        past && restore && button("Restore", () => restore(named(change)))),
    ];
  });
  const sides = ["from", "to"].map((name) => element("select", { name, "aria-label": `Compare ${name}` }, versions.map((one) => element("option", {}, nameOf(one)))));
  sides[0].selectedIndex = versions.length - 1;
  return element("div", {}, table(["when", "what", "version", "who", "from", "size", "transaction", "message", ""], rows, { class: "history" }),
    versions.length > 2 && element("div", { class: "buttons" }, "From version", sides[0], "to", sides[1],
      button("Compare versions", () => compare(...sides.map((side) => named(versions[side.selectedIndex]))))), shown);
}

/**
 * Shows what an earlier version would change, and writes it onto the data that was shown.
 * @param {string} path @param {{version: number, number: number, name: string}} wanted
 */
export function restore(path, { version, number, name }) {
  const dialog = new Dialog(`Restore version ${name}?`, "Preview", [], { wide: true });
  let allowed; // after the server has named new readers, the same button confirms them
  return dialog.review(async () => {
    const [now, old] = await Promise.all([readIfExists(path), read("version", { path, version, number })]);
    allowed = undefined;
    dialog.show("Restore", say("", now ? `Its data replaces that of version ${now.stat.version}:` : "The node is created again:"), difference(now?.bytes ?? "", old.bytes));
    return { mzxid: now?.stat.mzxid ?? 0 };
  }, async ({ mzxid }) => {
    const sent = dialog.writer.post("rollback", { path, to: version, number, mzxid, allow_new_readers: allowed });
    const { open, note, unprotected = [] } = await sent.catch((error) => {
      if (error.name !== "NewReaders") throw error;
      allowed = true;
      dialog.primary.textContent = "Allow new readers and restore";
      throw new Error(error.message.split(";")[0]);
    });
    inform(["Restored.", open && `Every client can change these new nodes: ${open.join(", ")}.`, ...unprotected.map((text) => `Warning: ${text}.`),
      note && `Note: ${note}.`].filter(Boolean).join("\n"));
  });
}

/** Makes the list of a subtree's transactions, which a button loads. refresh() updates a list of the latest transactions. @param {string} path */
export function transactions(path) {
  const place = element("div", { class: "transactions" }), failed = (error) => say("error", error.message);
  const entry = ({ zxid, time, who, changes, omitted = 0, ...note }) => {
    const shown = element("ul", {}, changes.map((one) => element("li", {}, `${one.kind} `, nodeLink(one.path))), omitted > 0 && element("li", {}, `and ${count(omitted, "more change")}`));
    const line = (step) => element("li", {}, badge("quiet", step.do), " ", nodeLink(step.path), step.note && `: ${step.note}`, step.diff && unified(step.diff, step.indented));
    const show = async () => fill(shown, await api.get("transaction", { path, zxid }).then(({ steps }) => steps.map(line), failed));
    return element("div", { class: "card" }, element("div", { class: "buttons" }, element("code", {}, zxidText(zxid)), ago(time), element("span", {}, userNames(who).join(" ")),
      button("Diff", show, { class: "small" }), button("Revert", async () => await revert(path, zxid) && load(), { class: "small" })), say("", noteOf(note)), shown);
  };
  let cards = new Map(), showsLatest = false, loads = 0;
  const keep = (all) => { // a card stays, with the diff that it shows
    cards = new Map(all.map((one) => [one.zxid, cards.get(one.zxid) ?? entry(one)]));
    return [...cards.values()];
  };
  const load = async (before) => {
    const mine = ++loads;
    showsLatest = before === undefined;
    const page = await api.get("transactions", { path, before }).catch((error) => error);
    if (mine === loads) fill(place, page instanceof Error ? [start, failed(page)] : list(page));
  };
  const list = (page) => [
    element("div", { class: "buttons" }, button("Latest transactions", () => load()), page.more && button("Earlier transactions", () => load(page.transactions[0].zxid))),
    page.transactions.length === 0 && say("quiet", "The change log has no transaction of this subtree."), keep(page.transactions.toReversed()),
    page.truncated && say("quiet", "The change log has dropped the earlier transactions."), page.hidden && say("warning", "The list lacks changes of nodes that you may not read."),
  ];
  const start = element("div", { class: "buttons" }, button("Transactions of the subtree", () => load()));
  const refresh = throttled(async () => {
    while (place.matches(":active")) await api.sleep(100); // a click needs its button to stay
    if (showsLatest) await load();
  }, 1000);
  return { view: fill(place, start), refresh };
}
