// The nodes of those that hold locks. A holder has a node for each library that must see it.

import * as api from "./api.js";
import { Dialog } from "./dialog.js";
import { count, element, join, parentOf, say, userNames } from "./dom.js";

const sharedName = /^(.*\/_c_[^/]+?-)(latch-\d+-)?(lock-|latch-|__WRIT__|__READ__|__lock__|__rlock__)-?\d+$/;

/** Reports whether a path is the node of a contender, or another node of the same contender. @param {string} path @param {string} node */
export const isOfContender = (path, node) => path === node || path.startsWith(sharedName.exec(node)?.[1] ?? "\0");

/** Returns the holders of locks, each with the path of its lock. @param {string} [after] leaves out the locks up to this path */
export async function holders(after = undefined) {
  const { entries } = await api.getAll("locks", { after });
  return entries.flatMap(({ path, contenders }) => contenders.filter((one) => one.holds).map((one) => ({ ...one, path })));
}

/** Returns the locks and the ephemeral nodes of some users, as far as the caller may see them. @param {string[]} users */
export async function heldBy(users) {
  if (users.length === 0) return {};
  const isTheirs = (one) => userNames(one.who).some((name) => users.includes(name));
  const [held, sessions, leases] = await Promise.all([holders(), api.getAll("sessions"), api.getAll("leases", { limit: 1000 })]);
  return { locks: [...new Set(held.filter(isTheirs).map((one) => one.path))],
    ephemerals: [...sessions.entries, ...leases.entries].filter(isTheirs).flatMap((one) => one.ephemerals ?? one.nodes) };
}

/** Deletes all nodes of a holder in one transaction. No later holder has their names. @param {string} node @param {string} who */
export function release(node, who) {
  const lock = parentOf(node), dialog = new Dialog(`Release ${lock}?`, "Preview", [], { danger: true, wide: true });
  return dialog.review(async () => {
    const after = (sharedName.exec(node)?.[1] ?? node).slice(join(lock, "").length, -1), { children } = await api.get("children", { path: lock, after, sync: true });
    const paths = children.map((name) => join(lock, name)).filter((path) => isOfContender(path, node));
    if (!paths.includes(node)) throw new Error(`${who} no longer holds the lock.`);
    dialog.show("Release the lock", say("warning", `The next waiter gets the lock, although ${who} may still work. This deletes ${count(paths.length, "node")}:`),
      element("ul", { class: "preview" }, paths.map((path) => element("li", {}, path))));
    return paths;
  }, (paths) => dialog.writer.transact(paths.map((path) => ({ op: "delete", path }))));
}
