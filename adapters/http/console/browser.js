// The view Nodes: the tree, the chosen node, and the latest changes.

import * as api from "./api.js";
import { button, cleanPath, element, fill, isWithin, link, nodeLink, parentOf } from "./dom.js";
import { NodeView } from "./node.js";
import { fail } from "./notice.js";
import { throttled } from "./poll.js";
import { importTree } from "./subtree.js";
import { Tree } from "./tree.js";

const mostNews = 100; // changes in the list of the latest

export class Browser {
  /** account says who uses the page. */
  constructor(account) {
    Object.assign(this, { news: [], drawing: false, watching: new AbortController() });
    // Where the user may not list a node, the view of the node says so.
    this.tree = new Tree((path) => { location.hash = link(path); }, (error) => error.name !== "NoAuth" && fail(error),
      () => account.granted);
    this.node = new NodeView(account, (path) => path.startsWith("/grove") && this.tree.reload(), // these nodes have no events
      (path) => this.tree.drop(path));
    this.refreshNode = throttled(async () => {
      while (this.node.view.matches(":active")) await api.sleep(100); // a click needs its button to stay
      await this.node.open(this.node.path);
    }, 1000);
    this.goTo = element("input", { type: "search", placeholder: "Go to a path  ( / )", "aria-label": "Go to a path", id: "go", autocomplete: "off", spellcheck: "false" });
    this.newsList = element("ol", { class: "news", "aria-label": "Latest changes" });
    this.newsBox = element("details", { toggle: () => this.showNews() }, element("summary", {}, "Latest changes"), this.newsList);
    this.view = element("div", { class: "nodes" }, element("div", { class: "side" },
      element("form", { submit: (event) => this.go(event) }, this.goTo, button("Import", () => importTree())), this.tree.view, this.newsBox), this.node.view);
  }

  go(event) {
    event.preventDefault();
    location.hash = link(cleanPath(this.goTo.value));
    this.goTo.blur();
  }

  /** Shows a node. Without a path it shows the tree, which a narrow screen hides behind a node. */
  async open(path) {
    this.view.classList.toggle("chosen", path !== "");
    const shown = path || this.node.path || "/";
    this.goTo.value = shown;
    await Promise.all([this.tree.reveal(shown), this.node.open(shown)]);
  }

  /** Reads all that is shown again. */
  async reload() {
    await Promise.all([this.tree.reload(), this.node.path && this.node.open(this.node.path)]);
  }

  /** Reads what has failed again. The tree has closed the nodes that it could not list. */
  async recover() {
    if (this.node.view.querySelector(".error")) this.node.drawn = "";
    await this.tree.openDownTo(parentOf(this.node.path) || "/");
    await this.reload();
  }

  /** Shows changes as they happen, with the present login. A hidden page leaves the connections to other tabs. */
  follow() {
    this.watching.abort();
    this.watching = new AbortController();
    if (document.hidden) return;
    let begun = false;
    api.watch((name, content) => {
      if (name === "gap" || name === "ready" && !begun) this.reload(); // what was read before may be older than the first event
      begun ||= name === "ready";
      if (name !== "change") return;
      this.tree.apply(content.changes);
      this.node.hosts.notice(content.changes);
      const concerns = ({ kind, path }) => path === this.node.path || kind !== "changed" && parentOf(path) === this.node.path;
      if (content.changes.some(concerns)) this.refreshNode();
      if (content.changes.some(({ path }) => isWithin(path, this.node.path))) this.node.transactions?.refresh();
      this.news = [...content.changes.slice(-mostNews).map((change) => ({ ...change, time: content.time })), ...this.news].slice(0, mostNews);
      this.showNews();
    }, this.watching.signal);
  }

  showNews() {
    if (this.drawing || !this.newsBox.open) return;
    this.drawing = true;
    requestAnimationFrame(() => {
      this.drawing = false;
      fill(this.newsList, this.news.map((change) => element("li", {}, new Date(change.time).toLocaleTimeString(), ` ${change.kind} `, nodeLink(change.path))));
    });
  }
}
