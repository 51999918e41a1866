// The links to the views. The side bar leaves out a view whose port is off, or that the caller cannot use. Its address still works.

import * as api from "./api.js";
import { Poll } from "./poll.js";

export const tabs = [...document.querySelectorAll("nav a")];

/** The names of this server's frontends. Those for etcd and NATS change only with a restart. */
export const frontendNames = new Poll(async (signal) => (await api.get("frontends", {}, signal)).frontends.map(({ name }) => name), 15);

/** Reports whether a frontend is on, or may be on because the server does not tell the caller. */
const mayBeOn = (name) => frontendNames.value?.includes(name) ?? Boolean(frontendNames.error?.status === 403 || frontendNames.error?.temporary);

const menu = document.getElementById("menu");
const showMenu = (open) => { menu.ariaExpanded = String(open); };
menu.addEventListener("click", () => showMenu(menu.ariaExpanded !== "true"));
for (const tab of tabs) tab.addEventListener("click", () => showMenu(false));

/** Shows the links for a caller, and always the link to the open view. */
export function drawTabs(caller) {
  const useful = { keys: mayBeOn("etcd"), consumers: mayBeOn("nats"), access: Boolean(caller.super || caller.account) };
  for (const tab of tabs) tab.hidden = useful[tab.dataset.view] === false && tab.ariaCurrent !== "page";
}
