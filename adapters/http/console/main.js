// The page: it shows the view that the address names, and keeps it up to date.

import { accessViews } from "./access.js";
import * as api from "./api.js";
import { Browser } from "./browser.js";
import { Can } from "./can.js";
import { consumersView } from "./consumers.js";
import { element, fill, link, patch, redrawTimes, say } from "./dom.js";
import { Keys } from "./keys.js";
import { leasesView, locksView, sessionsView, watchesView } from "./lists.js";
import { Account } from "./login.js";
import { membersView } from "./members.js";
import { dropMessagesOfOtherPlaces, dropTemporaryError, fail, showWarnings } from "./notice.js";
import { counters, overview } from "./overview.js";
import { rolesView } from "./roles.js";
import { Search } from "./search.js";
import { spacesView } from "./spaces.js";
import { status } from "./status.js";
import { forgetLists } from "./table.js";
import { drawTabs, frontendNames, tabs } from "./tabs.js";
import { tokensView } from "./tokens.js";
import { usersView } from "./users.js";
import { validatorsView } from "./validators.js";

// Each of these views has polls, and a function that draws their values for a caller and its Account. The page reads
// pollsOfTeams only for a user with spaces.
const lists = new Map(Object.entries({
  overview, validators: validatorsView, locks: locksView, sessions: sessionsView, watches: watchesView, members: membersView,
  users: usersView, roles: rolesView, tokens: tokensView, spaces: spacesView, leases: leasesView, consumers: consumersView,
}));
const unknownView = { polls: [], draw: () => say("", "There is no such view.") };
const aliases = new Map([["", "overview"], ["figures", "overview"], ["tree", "nodes"]]);

const main = document.getElementById("main");
const account = new Account(() => browser.node.path || "/", loginChanged, rightsChanged, () => browser.node.leave());
let browser = new Browser(account), search = new Search(), keys = new Keys(), can = new Can(account);

let user = ""; // to whom these views and the dialogs belong; see Account.userKey
const drafts = new Map(); // by user: what it had typed when its login ended. It is not in the page
const lastNodes = new Map(); // by user: the address of the node that it saw when its login ended

let shownHash = null, list = null; // list is the view that is shown, if it is one with polls

/** Returns the address of the page without the #. */
function place() {
  try {
    return decodeURIComponent(location.hash.slice(1));
  } catch { // somebody has typed a % into it
    return location.hash.slice(1);
  }
}

/** Shows what the address of the page names: #/path for a node, or a view. */
function route() {
  if (location.hash !== shownHash && !browser.node.leave()) {
    history.replaceState(null, "", shownHash);
    browser.open(browser.node.path);
    return;
  }
  if (place() === "login") { // the login page lies over the last view
    history.replaceState(null, "", shownHash || "#");
    account.logIn();
  }
  const name = place(), isPath = name.startsWith("/"), view = isPath ? "nodes" : aliases.get(name) ?? name;
  const own = new Map([["nodes", browser.view], ["search", search.view], ["keys", keys.view], ["can", can.view]]).get(view);
  shownHash = location.hash;
  dropMessagesOfOtherPlaces();
  const current = accessViews.has(view) ? "access" : view;
  for (const tab of tabs) tab.setAttribute("aria-current", tab.dataset.view === current ? "page" : "false");
  document.title = isPath && name !== "/" ? `${name} – Grove` : "Grove";
  list = own ? null : lists.get(view) ?? unknownView;
  if (main.firstChild !== own) fill(main, own ?? element("div", { class: "list" }));
  if (view === "nodes") browser.open(isPath ? name : "");
  if (view === "search") search.form.querySelector("input").focus();
  if (view === "keys") keys.load();
  for (const poll of list?.polls ?? []) poll.reset();
  draw();
  tick();
}

/** Shows the latest values in the header and in the view. */
function draw() {
  const line = document.getElementById("server"), state = status.value;
  const trouble = status.error?.message ?? (state && !state.serving ? state.why : state?.warnings.join("; "));
  line.className = trouble ? "error" : "good";
  line.textContent = line.title = [state && !status.error && `${state.node}, ${state.role}`, trouble].filter(Boolean).join(": ") || "connecting …";
  if (list) patch(main.firstChild, list.draw(account.caller, account));
  can.draw();
  drawTabs(account.caller);
  const home = account.granted[0] ?? (matchMedia("(max-width: 45rem)").matches ? "tree" : "/"); // a phone shows a node or the tree
  document.querySelector("[data-view=nodes]").setAttribute("href", link(home));
}

/** Reads the values that are due. A hidden page reads only those of the charts. */
function tick() {
  const ofTeams = account.spaces.length > 0 && list?.pollsOfTeams || [];
  const polls = document.hidden ? [counters] : [status, counters, frontendNames, account.standing, ...(list?.polls ?? []), ...ofTeams];
  for (const poll of polls) poll.tick().then((news) => news && draw());
}

/** Repeats the reads that have failed, when the server serves again. Polls do that by themselves. */
function recover() {
  if (document.hidden || status.error || !status.value?.serving || !api.takeFailedRead()) return;
  dropTemporaryError();
  if (browser.view.isConnected) browser.recover();
  if (keys.view.isConnected && keys.view.querySelector(".error")) keys.load();
}

/** Takes all that the last user has seen or typed out of the page, and gives the new user's drafts back. */
function changeUser() {
  const back = account.userKey && drafts.get(account.userKey);
  if (user !== "" || back) {
    const dialogs = [...document.querySelectorAll("dialog:not(.login)")], forms = dialogs.filter((one) => one.querySelector("textarea"));
    for (const one of dialogs) forms.includes(one) ? one.remove() : one.dispatchEvent(new Event("close"));
    for (const one of forms) for (const secret of one.querySelectorAll("[type=password]")) secret.value = "";
    if (typeof user === "symbol") browser.node.editor?.release(); // this user cannot return
    else if (browser.node.editor || forms.length > 0) drafts.set(user, { browser: browser.node.editor && browser, forms });
    browser.watching.abort();
    [browser, search, keys, can] = [back?.browser || new Browser(account), new Search(), new Keys(), new Can(account)];
    for (const poll of [status, counters]) poll.reset();
    forgetLists();
  }
  if (account.userKey === "" && place().startsWith("/")) { // the path is in the address, the title and the heading
    lastNodes.set(user, location.hash);
    history.replaceState(null, "", "#");
  }
  user = account.userKey;
  if (lastNodes.has(user) && place() === "") history.replaceState(null, "", lastNodes.get(user));
  lastNodes.delete(user);
  drafts.delete(user);
  if (back?.browser) history.replaceState(null, "", shownHash = link(browser.node.path));
  for (const one of back?.forms ?? []) {
    one.removeAttribute("open");
    document.body.appendChild(one).showModal();
  }
}

function loginChanged() {
  if (account.userKey !== user) changeUser();
  for (const poll of [status, counters, frontendNames]) poll.retry();
  for (const view of lists.values()) for (const poll of [...view.polls, ...(view.pollsOfTeams ?? [])]) poll.reset();
  showWarnings([]);
  keys.reset();
  search.reset();
  can.reset();
  browser.follow();
  browser.reload();
  route();
}

function rightsChanged() {
  for (const poll of list?.polls ?? []) poll.expire();
  browser.reload().then(() => browser.tree.openGrants());
  draw();
}

addEventListener("hashchange", route);
for (const tab of tabs) tab.addEventListener("click", () => fail(null));
addEventListener("visibilitychange", () => {
  browser.follow();
  draw();
  tick();
});
addEventListener("keydown", (event) => {
  if (event.target.closest("input, textarea, select") || document.querySelector("dialog") || event.ctrlKey || event.altKey || event.metaKey) return;
  if (/^[1-9]$/.test(event.key)) tabs.filter((tab) => !tab.hidden)[event.key - 1]?.click();
  else if (event.key === "/" && browser.view.isConnected) browser.goTo.select();
  else if (event.key === "/") location.hash = "#search";
  else if (event.key === "e") document.getElementById("edit")?.click();
  else return;
  event.preventDefault();
});
setInterval(tick, 250);
setInterval(redrawTimes, 1000);
setInterval(recover, 2000);
route();
browser.follow();
account.identify().then(() => {
  draw();
  if (account.caller.who.length > 1) browser.reload(); // a certificate gives more buttons
});
