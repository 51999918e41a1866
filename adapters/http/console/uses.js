// Shows what spaces and users have of their limits.

import * as api from "./api.js";
import { bytes, element, nodeLink, number, say } from "./dom.js";
import { Poll } from "./poll.js";

const mostCards = 12; // of spaces in the overview

export const uses = new Poll(async (signal) => (await api.get("uses", {}, signal)).uses, 5);

const labels = new Map(Object.entries({
  node_bytes: "size", revision_bytes: "etcd's revisions", etcd_stream_bytes: "etcd's streams",
  lease_bytes: "size of leases", stored_bytes: "total storage", token_bytes: "grants of tokens", watch_bytes: "memory for watches",
  connected_sessions: "sessions on this member", denials: "logged refusals",
}));
const labelOf = (resource) => labels.get(resource) ?? resource.replace(/_bytes$/, "").replaceAll("_", " ").replace(/^(http|nats)\b/, (port) => port.toUpperCase());

/** Shows how much of a limit is used. */
export function gauge(used, most, format) {
  return !most ? format(used) : [`${format(used)} of ${format(most)}`, element("meter", { value: used / most, low: 0.8, high: 0.95, optimum: 0 })];
}

/** Shows some entries of /v1/uses. */
export function useList(some) {
  return some.length > 0 && element("dl", { class: "uses" }, some.map(({ resource, amount, limit }) => [
    element("dt", {}, labelOf(resource)), element("dd", {}, gauge(amount, limit, resource.endsWith("_bytes") ? bytes : number))]));
}

/** Shows the spaces of an Account, and what they and the account use. */
export function ownSpaces({ caller, spaces }) {
  if (spaces.length === 0) return null;
  const all = uses.stale ? [] : uses.value ?? [], own = all.filter((use) => caller.account.accounts.includes(use.user));
  const card = (title, some) => element("div", { class: "card" }, element("h3", {}, title), useList(some));
  return [element("h2", {}, "Your spaces"),
    element("div", { class: "cards" },
      spaces.slice(0, mostCards).map(({ name, path }) => card([name, " ", nodeLink(path)], all.filter((use) => use.space === name))),
      own.length > 0 && card("Your account", own)),
    uses.error && say("error", uses.error.message),
    spaces.length > mostCards && say("", element("a", { href: "#spaces" }, "All your spaces")), element("h2", {}, "The cluster")];
}
