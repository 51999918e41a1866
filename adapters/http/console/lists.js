// The views of sessions, leases, locks and watches.

import * as api from "./api.js";
import { ask } from "./dialog.js";
import { ago, ahead, badge, button, count, element, nodeLink, number, say, userNames } from "./dom.js";
import { release } from "./holders.js";
import { Poll } from "./poll.js";
import { status } from "./status.js";
import { listTable } from "./table.js";

const sessions = new Poll((signal) => api.getAll("sessions", {}, signal), 5);
const locks = new Poll((signal) => api.getAll("locks", {}, signal), 3);
const sessionLocks = new Poll((signal) => api.getAll("locks", { no_leases: true }, signal), 5);
const leases = new Poll((signal) => api.getAll("leases", { limit: 1000 }, signal).then((all) => ({ ...all, time: Date.now() })), 3);
const watches = new Poll((signal) => api.get("watches", {}, signal), 3);

/** Reports whether a caller may see and end the sessions of others, and revoke their leases. */
export const isOperator = (caller) => caller.super || caller.account?.rights?.includes("sessions");

/** Says who is behind a session, a lease or a contender. */
const client = (one) => [one.address, ...userNames(one.who)].filter(Boolean).join(" ");

const list = (items) => element("ul", {}, items.filter(Boolean).map((item) => element("li", {}, item)));

/** Names what a list leaves out. @param {(string|false)[]} all */
function omissions(all) {
  const missing = [...new Set(all.filter(Boolean))];
  return element("p", { class: "warning omitted" }, missing.length > 0 && `The list leaves out ${missing.join(", and ")}.`);
}

/** Returns the paths of the locks that each session and each lease holds, by its ID. @param {Poll} from @returns {Map<string, string[]>} */
function heldLocks(from = locks) {
  const held = new Map();
  for (const { path, contenders } of from.value?.entries ?? []) {
    for (const { holds, session, lease } of contenders) {
      const paths = held.get(session ?? lease) ?? [];
      if (holds && paths.at(-1) !== path) held.set(session ?? lease, [...paths, path]);
    }
  }
  return held;
}

/** Makes a button that asks whether to end a session or a lease, and names its client and its locks. */
function endButton(one, from = locks) {
  const id = one.lease ?? one.session ?? one.id, of = client(one) && ` of ${client(one)}`;
  const [label, kind, effect, end] = one.lease ? ["Revoke", "lease", "Its nodes are deleted.", (writer) => writer.remove("lease", { lease: id })]
    : ["End", "session", "Its ephemeral nodes are deleted, and its client needs a new session.", (writer) => writer.remove("sessions", { id })];
  return button(label, () => {
    const held = heldLocks(from).get(id) ?? [], named = held.slice(0, 20).join(", ") + (held.length > 20 ? ` and ${held.length - 20} more` : "");
    const lost = held.length > 0 ? `It loses ${count(held.length, "lock")}: ${named}.` : "It loses any lock that it holds.";
    ask(`${label} ${kind} ${id}${of}?`, `${label} the ${kind}`, `${lost} ${effect}`, async ({ writer }) => {
      await end(writer);
      for (const poll of [sessions, leases, locks, sessionLocks]) poll.expire();
    });
  }, { class: "danger small", "data-of": id + of });
}

const lockLinks = (paths) => paths && list([...paths.slice(0, 20).map((path) => nodeLink(path)), paths.length > 20 && `${number(paths.length - 20)} more`]);
const nodeLinks = (paths, total) => total > 0 && list([...paths.map((path) => nodeLink(path)), total > paths.length && `${number(total - paths.length)} not shown`]);

/** A member knows only the watches of its own clients. */
const watchesOf = (session) => (session.member && session.member === status.value?.node ? number(session.watches) : element("span", { class: "quiet" }, "unknown"));

/** An operator sees the address or the login of every client. So a connected session with neither belongs to a frontend. */
const labelOf = (session, caller) => client(session) || (isOperator(caller) && session.member ? "a frontend of Grove" : "–");

/** The sessions of the cluster, those with ephemeral nodes first. */
export const sessionsView = {
  polls: [sessions, sessionLocks],
  draw: (caller, _, held = heldLocks(sessionLocks)) => [element("h1", {}, sessions.value ? count(sessions.value.entries.length, "session") : "Sessions"),
    say("quiet", "A session is like a lease for a connected client. This console and Grove's own frontends, such as NATS, also have sessions. " +
      "A member knows only the watches of its own clients."),
    sessions.show(({ entries, more, pages: [{ hidden }] }) => [
      omissions([more && `the sessions after the first ${number(entries.length)}`, hidden > 0 && `${count(hidden, "session")} of other teams`]),
      listTable("sessions", ["session", "client", "connected to", "opened", "timeout", "holds locks", "ephemeral nodes", "watches", ""],
        entries.toSorted((a, b) => b.ephemeral_count - a.ephemeral_count), (one) => [
          element("code", {}, one.id), labelOf(one, caller), one.member ?? "–", ago(one.opened || one.connected) || "–", `${one.timeout / 1000} s`,
          lockLinks(held.get(one.id)), nodeLinks(one.ephemerals, one.ephemeral_count), watchesOf(one), isOperator(caller) && endButton(one, sessionLocks)])])],
};

/** The leases of all frontends that the caller may use. */
export const leasesView = {
  polls: [leases, locks],
  draw: (_, __, held = heldLocks()) => [element("h1", {}, "Leases"), leases.show(({ entries, more, pages, time }) => {
    const hidden = pages.reduce((sum, page) => sum + page.hidden, 0);
    return [say("quiet", entries.length + hidden === 0 ? "There are none." : "A lease expires unless its client renews it. Its nodes are then deleted."),
      omissions([more && `the leases after the first ${number(entries.length)}`, hidden > 0 && `${count(hidden, "lease")} that you may not use`]),
      entries.length > 0 && listTable("leases", ["lease", "in hexadecimal", "user", "TTL", "expires", "holds locks", "nodes", ""], entries, (one) => [
        element("code", {}, one.lease), element("code", {}, BigInt(one.lease).toString(16).padStart(16, "0")), client(one) || "–", `${number(one.ttl / 1000)} s`,
        ahead(time + one.left), lockLinks(held.get(one.lease)), nodeLinks(one.nodes, one.node_count), endButton(one)])];
  })],
};

/** Who holds which lock, and who waits. */
export const locksView = {
  polls: [locks],
  draw(caller) {
    const who = (one) => `${client(one)} ${one.lease ? `lease ${one.lease}` : one.session ? `session ${one.session}` : one.node?.split("/").at(-1) ?? "–"}`.trim();
    const contender = (one) => [one.shared && [badge("quiet", "read"), " "], one.node ? nodeLink(one.node, who(one)) : element("code", {}, who(one)),
      one.since && element("span", { class: "quiet" }, " queued ", ago(one.since)), " ", one.holds && (one.usable || (one.session || one.lease) && isOperator(caller)) && endButton(one),
      " ", one.holds && one.node && button("Release", () => release(one.node, who(one)).then(() => locks.expire()), { class: "danger small", "data-of": one.node }), " ",
      one.holds && one.lease && !one.usable && !isOperator(caller) && element("span", { class: "quiet" }, "Its user, or an operator with the permission sessions, can revoke the lease.")];
    const side = (lock, holds, total) => {
      const shown = lock.contenders.filter((one) => one.holds === holds);
      return total > 0 && list([...shown.map(contender), total > shown.length && `${number(total - shown.length)} not shown`]);
    };
    return [element("h1", {}, locks.value ? count(locks.value.entries.length, "lock") : "Locks"),
      say("quiet", "Locks and leader elections, with their holders and the clients that wait. A semaphore or a group also appears here, with only its first client as the holder."),
      locks.show(({ entries, more, pages }) => [
        omissions([more && `the locks after the first ${number(entries.length)}`, ...pages.flatMap((page) => page.missing ?? [])]),
        entries.length > 0 && listTable("locks", ["lock", "held by", "waiting"], entries,
          (lock) => [nodeLink(lock.path), side(lock, true, lock.holding), side(lock, false, lock.waiting)])])];
  },
};

const watchTypes = { data: "the node", children: "its children", persistent: "the node and its children (persistent)", recursive: "the whole subtree (persistent)" };

/** The watches of the clients of this server. */
export const watchesView = {
  polls: [watches, sessions],
  draw(caller) {
    const clients = new Map(sessions.value?.entries.map((one) => [one.id, client(one)]));
    const watcher = ({ session }) => [clients.get(session), " ", element("code", {}, session)];
    return [element("h1", {}, !watches.value ? "Watches" : watches.value.total === 1 ? "1 watch" : `${number(watches.value.total)} watches`),
      say("quiet", "The watches of the clients that are connected to this member.", !caller.super && " Those in spaces that you may not read are left out."),
      watches.show(({ total, watches: all }) => [
        omissions([all.length < total && `${number(total - all.length)} of them, which are beyond its limit or on nodes that you may not read`]),
        all.length > 0 && listTable("watches", ["node", "scope", "clients"], [...Map.groupBy(all, (watch) => `${watch.path}\n${watch.type}`).values()], (same) => [
          nodeLink(same[0].path), watchTypes[same[0].type], list([...same.slice(0, 20).map(watcher), same.length > 20 && `${same.length - 20} more`])])])];
  },
};
