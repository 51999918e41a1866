// The members of the cluster, for their own view and for the overview.

import * as api from "./api.js";
import { badge, bytes, count, element, table } from "./dom.js";
import { Poll } from "./poll.js";
import { status } from "./status.js";

const normalLag = 1000; // log entries; members answer at different moments, so a busy cluster always shows some

export const members = new Poll(async (signal) => (await api.get("members", {}, signal)).members, 2);

/** Reports whether a member answers, but is far behind. */
export const lags = (member) => !member.problem && member.behind > normalLag;

/** Names the members that do not answer, or returns "". */
export function nameUnavailable(all) {
  const down = all.filter((member) => member.problem).map((member) => member.id);
  return down.length > 0 ? `${down.join(", ")} ${down.length === 1 ? "is" : "are"} unavailable` : "";
}

function state(member) {
  if (member.problem) return [badge("error", "unavailable"), " ", element("span", { class: "error" }, member.problem)];
  if (member.waits) return badge("warning", "not voting yet");
  return lags(member) ? badge("warning", "behind") : badge("good", member.behind > 0 ? "following" : "up to date");
}

/** Returns why the last list does not tell how the members are now, or "". */
function doubt(all) {
  if (members.stale || status.stale) return "The list is stale, so the state of the members is unknown.";
  const leads = all.some((member) => member.leader) && status.value?.leader !== "";
  return leads ? "" : "This member knows no leader. The members that it cannot reach may still serve.";
}

/** Makes the table of the members, with their addresses if wanted. */
export function memberTable(all, addresses) {
  const why = doubt(all);
  const condition = (member) => {
    if (member.problem) return [member.observer ? "observer" : "voter", state(member), "–"];
    if (why) return [member.observer ? "observer" : "voter", badge("quiet", members.stale || status.stale ? "unknown" : "running"), "–"];
    return [member.observer ? "observer" : member.leader ? "leader" : "follower", state(member),
      `${member.behind.toLocaleString("en")} ${member.behind === 1 ? "entry" : "entries"}`];
  };
  return [element("p", { class: "error doubt", hidden: !why }, why),
    table(["member", "role", "state", "lag", "free disk", "version", ...(addresses ? ["client address", "peer address"] : [])],
      all.map((member) => [element("strong", {}, member.id), ...condition(member),
        member.disk_free_bytes === undefined ? "–" : bytes(member.disk_free_bytes), member.version || "–",
        ...(addresses ? [member.clients ?? "–", member.peer || "–"] : [])]), { class: "members" })];
}

export const membersView = {
  polls: [members],
  draw: () => [element("h1", {}, members.value ? count(members.value.length, "member") : "Members"), members.show((all) => memberTable(all, true))],
};
