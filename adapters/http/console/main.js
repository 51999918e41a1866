// The page: which view is shown, who uses it, and what happens on the server meanwhile.

import * as api from "./api.js";
import { ask, count, element, field, fill, link } from "./dom.js";
import * as figures from "./figures.js";
import { locks, members, sessions, validators, watches } from "./lists.js";
import { NodeView } from "./node.js";
import { Tree } from "./tree.js";

const main = document.getElementById("main"), notice = document.getElementById("notice");
const mostNews = 100; // changes in the list of the latest

let caller = { who: [], super: false };
let watching = new AbortController();
const news = [];

/** Shows an error, or none. */
function fail(error) {
  notice.hidden = !error;
  notice.textContent = error ? error.message : "";
}

const tree = new Tree((path) => { location.hash = link(path); }, fail);
const node = new NodeView(() => caller, fail);
const newsList = element("ol", { class: "news", "aria-label": "Latest changes" });
const search = element("input", { type: "search", placeholder: "Go to a path  ( / )", "aria-label": "Go to a path", id: "search", autocomplete: "off", spellcheck: "false" });
const nodes = element("div", { class: "nodes" },
  element("div", { class: "side" }, element("form", { submit: go }, search), tree.view, element("details", { id: "news" }, element("summary", {}, "Latest changes"), newsList)), node.view);

function go(event) {
  event.preventDefault();
  const path = "/" + search.value.split("/").filter(Boolean).join("/");
  location.hash = link(path);
  search.blur();
}

/** Shows what the address of the page names: #/path for a node, or a view. */
async function route() {
  const name = decodeURIComponent(location.hash.slice(1));
  const view = name.startsWith("/") || name === "" || name === "tree" ? "nodes" : name;
  for (const tab of document.querySelectorAll("nav a")) tab.setAttribute("aria-current", tab.dataset.view === view ? "page" : "false");
  document.title = view === "nodes" && name.length > 1 ? `${name} – Grove` : "Grove";
  if (view === "nodes") {
    if (main.firstChild !== nodes) fill(main, nodes);
    nodes.classList.toggle("chosen", name.startsWith("/") && name !== "/");
    if (name === "tree") return;
    search.value = name || "/";
    await Promise.all([tree.reveal(name || "/"), node.open(name || "/")]);
    return;
  }
  const lists = { sessions: () => sessions(caller, route), locks, watches, members, validators, figures: () => [figures.view] };
  try {
    const content = await (lists[view] ?? (() => [element("p", {}, "There is no such view.")]))();
    if (decodeURIComponent(location.hash.slice(1)) === name) fill(main, element("div", { class: "list" }, content));
    fail(null);
  } catch (error) {
    fill(main);
    fail(error);
  }
}

/** Tells how the server is. */
async function status() {
  const place = document.getElementById("server");
  try {
    const state = await api.get("status");
    figures.add(state);
    const trouble = !state.serving ? state.why : state.warnings.join("; ");
    place.className = trouble ? "error" : "good";
    place.textContent = `${state.node}, ${state.role}` + (trouble ? `: ${trouble}` : ` · ${count(state.nodes, "node")} · ${count(state.sessions, "session")}`);
  } catch (error) {
    place.className = "error";
    place.textContent = error.message;
  }
}

/** Shows changes as they happen. */
function follow() {
  watching.abort();
  watching = new AbortController();
  api.watch((name, content) => {
    if (name === "gap") {
      tree.reload();
      node.open(node.path);
    }
    if (name === "lost") status();
    if (name !== "change") return;
    tree.apply(content.changes);
    if (content.changes.some((change) => change.path === node.path)) node.open(node.path);
    news.unshift(...content.changes.map((change) => ({ ...change, time: content.time })));
    news.length = Math.min(news.length, mostNews);
    showNews();
  }, watching.signal);
}

let newsWait = false;

function showNews() {
  if (newsWait || !document.getElementById("news")?.open) return;
  newsWait = true;
  requestAnimationFrame(() => {
    newsWait = false;
    fill(newsList, ...news.map((change) => element("li", {}, new Date(change.time).toLocaleTimeString(), ` ${change.kind} `, element("a", { href: link(change.path) }, change.path))));
  });
}

/** Asks for a login until it is right, or shows everything as it is without one. */
async function identify() {
  const button = document.getElementById("login");
  for (;;) {
    try {
      caller = await api.get("whoami");
      button.textContent = caller.who.filter((one) => !one.startsWith("ip:") && one !== "super").join(" ") || "Log in";
      return;
    } catch (error) {
      if (error.status !== 401) return fail(error);
      if (!await logIn(error.message)) return fail(error);
    }
  }
}

async function logIn(why) {
  const got = await ask("Log in", "Log in", why ? element("p", {}, why) : element("p", {}, "Leave both fields empty to be an anonymous client."),
    field("User", "user", { autocomplete: "username", autofocus: true }), field("Password", "password", { type: "password", autocomplete: "current-password" }));
  if (got) api.setLogin(got.user, got.password);
  return got !== null;
}

async function start() {
  await identify();
  await Promise.all([status(), route()]);
  follow();
}

document.getElementById("login").addEventListener("click", async () => {
  if (await logIn()) {
    fail(null);
    await tree.reload();
    await start();
  }
});
nodes.querySelector("#news").addEventListener("toggle", showNews);
addEventListener("hashchange", route);
addEventListener("keydown", (event) => {
  if (event.target.closest("input, textarea, dialog") || event.ctrlKey || event.altKey || event.metaKey) return;
  const views = { 1: "#/", 2: "#sessions", 3: "#members", 4: "#validators", 5: "#locks", 6: "#watches", 7: "#figures" };
  if (event.key in views) location.hash = views[event.key];
  else if (event.key === "/") search.select();
  else if (event.key === "e") document.getElementById("edit")?.click();
  else return;
  event.preventDefault();
});
setInterval(() => { if (!document.hidden) status(); }, 5000);
start();
