// The views of sessions, leases, locks and watches.

import * as api from "./api.js";
import { ask } from "./dialog.js";
import { ago, ahead, badge, button, count, element, nodeLink, number, say, table, userNames } from "./dom.js";
import { Poll } from "./poll.js";

const mostSessions = 5000;

const sessions = new Poll(async (signal) => {
  const all = [];
  for (let after; ;) {
    const page = await api.get("sessions", { after }, signal);
    all.push(...page.sessions);
    if (!page.next || all.length >= mostSessions) return all;
    after = page.next;
  }
}, 5);
const locks = new Poll((signal) => api.get("locks", {}, signal), 3);
let leasesAfter; // the lease before the page that is shown
const leases = new Poll((signal) => api.get("leases", { after: leasesAfter }, signal).then((page) => ({ ...page, time: Date.now() })), 3);
const watches = new Poll((signal) => api.get("watches", {}, signal), 3);

/** Says who is behind a session. */
const client = (session) => [session.address, ...userNames(session.who)].filter(Boolean).join(" ");

const list = (items) => element("ul", {}, items.filter(Boolean).map((item) => element("li", {}, item)));

/** Makes a button that asks a question, makes a change, and reads the lists again. */
function ending(label, subject, question, action, text, change) {
  return button(label, () => ask(question, action, text, async () => {
    await change();
    for (const poll of [sessions, leases, locks]) poll.expire();
  }), { class: "danger small", "data-of": subject });
}

const mayEnd = (caller) => caller.super || caller.account?.rights?.includes("sessions");

const endButton = (id) => ending("End", id, `End session ${id}?`, "End the session",
  "Its ephemeral nodes are deleted, and with them its locks. Its client needs a new session.", () => api.remove("sessions", { id }));

const revokeButton = (lease) => ending("Revoke", lease, `Revoke lease ${lease}?`, "Revoke the lease",
  "Its nodes are deleted, and with them its locks.", () => api.remove("lease", { lease }));

/** The sessions of the cluster, those with ephemeral nodes first. */
export const sessionsView = {
  polls: [sessions],
  draw: (caller) => [element("h1", {}, sessions.value ? count(sessions.value.length, "session") : "Sessions"), sessions.show((all) => [
    say("quiet", "A session is like a lease for a connected client. This console and Grove's own frontends, such as NATS, also have sessions."),
    all.length >= mostSessions && say("warning", `The list ends after ${count(mostSessions, "session")}.`),
    table(["session", "client", "connected to", "opened", "timeout", "ephemeral nodes", "watches", ""],
      all.toSorted((a, b) => b.ephemeral_count - a.ephemeral_count).map((session) => {
        const more = session.ephemeral_count - session.ephemerals.length;
        return [element("code", {}, session.id), client(session) || "–", session.member ?? "–", ago(session.opened || session.connected) || "–",
          `${session.timeout / 1000} s`, session.ephemeral_count > 0 && list([...session.ephemerals.map((path) => nodeLink(path)), more > 0 && `${number(more)} not shown`]),
          session.watches ? number(session.watches) : "", mayEnd(caller) && endButton(session.id)];
      }))])],
};

function showLeasesAfter(lease) {
  leasesAfter = lease;
  leases.expire();
}

/** The leases of all frontends that the caller may use, a page at a time. */
export const leasesView = {
  polls: [leases],
  draw: () => [element("h1", {}, "Leases"), leases.show(({ leases: all, hidden, next, time }) => [
    say("quiet", all.length === 0 && hidden === 0 ? "There are none." : "A lease expires unless its client renews it. Its nodes are then deleted.",
      hidden > 0 && ` You may not use ${count(hidden, "lease")}, which this page leaves out.`),
    all.length > 0 && table(["lease", "in hexadecimal", "TTL", "expires", "nodes", ""], all.map((one) => [
      element("code", {}, one.lease), element("code", {}, BigInt(one.lease).toString(16).padStart(16, "0")), `${number(one.ttl / 1000)} s`, ahead(time + one.left),
      list([...one.nodes.map((path) => nodeLink(path)), one.node_count > one.nodes.length && `${number(one.node_count - one.nodes.length)} not shown`]),
      revokeButton(one.lease)]), { class: "leases" }),
    element("div", { class: "buttons" }, leasesAfter && button("First page", () => showLeasesAfter(undefined)),
      next && button("Next page", () => showLeasesAfter(next), { "data-of": next }))])],
};

/** Who holds which lock, and who waits. */
export const locksView = {
  polls: [locks, sessions],
  draw(caller) {
    const clients = new Map((sessions.value ?? []).map((session) => [session.id, client(session)]));
    const who = (one) => (one.lease ? `lease ${one.lease}` : one.session ? `${clients.get(one.session) ?? ""} session ${one.session}`.trim() : one.node.split("/").at(-1));
    const contender = (one) => [one.shared && [badge("quiet", "read"), " "], nodeLink(one.node, who(one)),
      one.since && element("span", { class: "quiet" }, " queued ", ago(one.since)), " ",
      one.holds && (one.lease ? revokeButton(one.lease) : one.session && mayEnd(caller) && endButton(one.session))];
    const side = (lock, holds, total) => {
      const shown = lock.contenders.filter((one) => one.holds === holds);
      return total > 0 && list([...shown.map(contender), total > shown.length && `${number(total - shown.length)} not shown`]);
    };
    return [element("h1", {}, locks.value ? count(locks.value.locks.length, "lock") : "Locks"),
      say("quiet", "Locks and leader elections, with their holders and the clients that wait. A semaphore or a group also appears here, with only its first client as the holder."),
      locks.show((all) => [
        !all.complete && say("warning", "Locks may be missing: there are very many, or you may not see some nodes or leases."),
        all.locks.length > 0 && table(["lock", "held by", "waiting"],
          all.locks.map((lock) => [nodeLink(lock.path), side(lock, true, lock.holding), side(lock, false, lock.waiting)]))])];
  },
};

const watchTypes = { data: "the node", children: "its children", persistent: "the node and its children (persistent)", recursive: "the whole subtree (persistent)" };

/** The watches of the clients of this server. */
export const watchesView = {
  polls: [watches],
  draw: () => [element("h1", {}, !watches.value ? "Watches" : watches.value.total === 1 ? "1 watch" : `${number(watches.value.total)} watches`),
    say("quiet", "The watches of the clients that are connected to this member."),
    watches.show(({ total, watches: all }) => [
      all.length < total && say("quiet", `${number(total - all.length)} not shown: the list has a limit, and leaves out nodes that you may not read.`),
      all.length > 0 && table(["node", "scope", "sessions"], [...Map.groupBy(all, (watch) => `${watch.path}\n${watch.type}`).values()].map((same) => [
        nodeLink(same[0].path), watchTypes[same[0].type],
        element("code", {}, same.slice(0, 20).map((watch) => watch.session).join(" ") + (same.length > 20 ? ` and ${same.length - 20} more` : ""))]))])],
};
