// The views of sessions, members and validators.

import * as api from "./api.js";
import { ago, ask, count, element, link, parentOf, table } from "./dom.js";

const none = (text) => element("p", { class: "quiet" }, text);

/** All sessions of the cluster, up to 5000. */
async function everySession() {
  const all = [];
  for (let after; ;) {
    const page = await api.get("sessions", { after });
    all.push(...page.sessions);
    if (!page.next || all.length >= 5000) break;
    after = page.next;
  }
  return all;
}

/** Who is behind a session. */
const client = (session) => [session.address, ...(session.who ?? []).filter((one) => one !== "super")].filter(Boolean).join(" ") || session.id;

/** The sessions of the cluster, those with ephemeral nodes first. */
export async function sessions(caller, reload) {
  const all = await everySession();
  all.sort((a, b) => b.ephemeral_count - a.ephemeral_count);
  const end = async (session) => {
    if (!await ask(`End session ${session.id}?`, "End the session",
      element("p", {}, `Its ${session.ephemeral_count} ephemeral nodes are deleted, and with them its locks. Its client has to begin again.`))) return;
    await api.remove("sessions", { id: session.id });
    reload();
  };
  return [element("h1", {}, count(all.length, "session")), table(["session", "client", "connected to", "opened", "time-out", "ephemeral nodes", "watches", ""], all.map((session) => [
    element("code", {}, session.id), session.address || session.who ? client(session) : "–",
    session.member ?? "–",
    ago(session.opened || session.connected) || "–", `${session.timeout / 1000} s`,
    session.ephemerals.length === 0 ? (session.ephemeral_count || "") + "" : element("ul", {}, session.ephemerals.map((path) => element("li", {}, element("a", { href: link(path) }, path))),
      session.ephemeral_count > session.ephemerals.length ? element("li", {}, `and ${session.ephemeral_count - session.ephemerals.length} more`) : null),
    session.watches ? session.watches.toLocaleString("en") : "",
    caller.super ? element("button", { type: "button", class: "danger", click: () => end(session).catch((error) => alert(error.message)) }, "End") : null,
  ]))];
}

/**
 * Who holds which lock. Clients line up for a lock with numbered ephemeral nodes below one node, and the lowest number holds
 * it. Elections and queues look the same.
 */
export async function locks() {
  const lines = new Map(), all = await everySession();
  const unlisted = all.reduce((sum, session) => sum + session.ephemeral_count - session.ephemerals.length, 0);
  for (const session of all) {
    for (const path of session.ephemerals) {
      const number = /\d{10}$/.exec(path);
      if (!number) continue;
      const lock = parentOf(path);
      if (!lines.has(lock)) lines.set(lock, []);
      lines.get(lock).push({ number: Number(number[0]), path, session });
    }
  }
  const rows = [...lines].sort(([a], [b]) => (a < b ? -1 : 1)).map(([lock, line]) => {
    line.sort((a, b) => a.number - b.number);
    const [holder, ...waiting] = line;
    return [element("a", { href: link(lock) }, lock), element("a", { href: link(holder.path) }, client(holder.session)), ago(holder.session.opened || holder.session.connected) || "–",
      waiting.length === 0 ? "" : element("details", { class: "plain" }, element("summary", {}, count(waiting.length, "client")), element("ul", {}, waiting.map((one) => element("li", {}, client(one.session)))))];
  });
  return [element("h1", {}, count(rows.length, "lock")),
    none("These are nodes below which clients have numbered ephemeral nodes: locks, elections and queues. The client with the lowest number is first."),
    unlisted === 0 ? null : element("p", { class: "warning" },
      `This list leaves out ${count(unlisted, "ephemeral node")}, which you may not see or whose session has very many. A lock may be missing, or have another holder.`),
    rows.length === 0 ? null : table(["lock", "held by", "session opened", "waiting"], rows)];
}

/** The watches of the clients of this server. */
export async function watches() {
  const { total, watches: all } = await api.get("watches");
  const paths = Map.groupBy(all, (watch) => `${watch.path}\n${watch.type}`);
  return [element("h1", {}, total === 1 ? "1 watch" : `${total.toLocaleString("en")} watches`), none("These are the watches of the clients of this server. Each member has its own."),
    all.length < total ? none(`Shown are ${all.length.toLocaleString("en")}. The others are many, or belong to nodes that you may not see.`) : null,
    all.length === 0 ? null : table(["node", "tells of", "sessions"], [...paths.values()].map((same) => [element("a", { href: link(same[0].path) }, same[0].path),
      { data: "the node", children: "its children", persistent: "the node and its children, always", recursive: "everything below, always" }[same[0].type],
      element("code", {}, same.slice(0, 20).map((watch) => watch.session).join(" ") + (same.length > 20 ? ` and ${same.length - 20} more` : ""))]))];
}

/** The members of the cluster, with what is wrong with them. */
export async function members() {
  const { members: all } = await api.get("members");
  const state = (member) => {
    if (member.problem) return element("span", { class: "error" }, member.problem);
    if (member.waits) return "waits for its vote";
    return member.behind > 0 ? element("span", { class: "warning" }, `${member.behind} log entries behind`) : element("span", { class: "good" }, "up to date");
  };
  return [element("h1", {}, count(all.length, "member")), table(["member", "role", "state", "clients connect to", "members connect to"],
    all.map((member) => [element("strong", {}, member.id), member.leader ? "leader" : member.observer ? "observer" : "follower", state(member), member.clients ?? "–", member.peer]))];
}

/** The validators with their counters on this server, and the last writes that they have refused. */
export async function validators() {
  const [rules, refused] = await Promise.all([api.get("validators"), api.get("denials")]);
  const number = (value) => value.toLocaleString("en");
  const state = (rule) => {
    if (rule.error || rule.last_fault) return element("span", { class: "error" }, rule.error || rule.last_fault);
    return rule.ready ? element("span", { class: "good" }, rule.mode) : element("span", { class: "warning" }, "is being compiled");
  };
  return [element("h1", {}, "Validators"),
    rules.validators.length === 0 ? none("There are none. They refuse writes that break a rule: see 'grove manual validators'.") : table(["name", "state", "paths", "writes checked", "refused", "failures"],
      rules.validators.map((rule) => [element("strong", {}, rule.name), state(rule), rule.paths.join(" "), number(rule.calls), number(rule.denied), number(rule.failed)])),
    element("h2", {}, "Refused writes"),
    refused.denials.length === 0 ? none("No member has refused a write since it was started.") : table(["when", "validator", "node", "reason", "who"],
      refused.denials.map((denial) => [ago(denial.time), denial.validator, element("a", { href: link(denial.path) }, denial.path), denial.reason, (denial.who ?? []).join(" ")]))];
}
