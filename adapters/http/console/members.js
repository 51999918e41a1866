// The members of the cluster, for their own view and for the overview.

import * as api from "./api.js";
import { badge, bytes, count, element, table } from "./dom.js";
import { Poll } from "./poll.js";

const normalLag = 1000; // log entries; members answer at different moments, so a busy cluster always shows some

export const members = new Poll(async (signal) => (await api.get("members", {}, signal)).members, 2);

/** Reports whether a member answers, but is far behind. */
export const lags = (member) => !member.problem && member.behind > normalLag;

function state(member) {
  if (member.problem) return [badge("error", "down"), " ", element("span", { class: "error" }, member.problem)];
  if (member.waits) return badge("warning", "waits for its vote");
  return lags(member) ? badge("warning", "behind") : badge("good", member.behind > 0 ? "following" : "up to date");
}

/** Makes the table of the members, with their addresses if wanted. */
export function memberTable(all, addresses) {
  const role = (member) => (member.observer ? "observer" : member.problem ? "voter" : member.leader ? "leader" : "follower");
  return table(["member", "role", "state", "lag", "free disk", "version", ...(addresses ? ["clients connect to", "members connect to"] : [])],
    all.map((member) => [element("strong", {}, member.id), role(member), state(member),
      member.problem ? "–" : `${member.behind.toLocaleString("en")} ${member.behind === 1 ? "entry" : "entries"}`,
      member.disk_free_bytes === undefined ? "–" : bytes(member.disk_free_bytes), member.version || "–",
      ...(addresses ? [member.clients ?? "–", member.peer] : [])]), { class: "members" });
}

export const membersView = {
  polls: [members],
  draw: () => [element("h1", {}, members.value ? count(members.value.length, "member") : "Members"), members.show((all) => memberTable(all, true))],
};
