// The view of one node: its data, Stat, ACL and history, and the buttons that change it.

import { createChild, editPermissions } from "./acl.js";
import * as api from "./api.js";
import { bytesOf, download, isHuge, readIfExists, show, textOf } from "./data.js";
import { ago, badge, button, bytes, count, element, fill, isWithin, join, link, nodeLink, parentOf, patch, say, table, zxidText } from "./dom.js";
import { mayDrop } from "./drafts.js";
import { Editor, mixesLineEnds, upload } from "./editor.js";
import { history, restore, transactions } from "./history.js";
import { Hosts } from "./hosts.js";
import { isDocument, lines } from "./json.js";
import { createKey, keysAt } from "./keys.js";
import { fail, inform } from "./notice.js";
import { askPermissions, may } from "./permissions.js";
import { pathsOf, rulePath } from "./rulepaths.js";
import { copyTree, deleteTree, exportTree } from "./subtree.js";
import { WhoCan } from "./whocan.js";

// The fields of a Stat keep ZooKeeper's names, which the API and the commands use too.
const meanings = {
  czxid: "transaction that created the node", mzxid: "transaction that last changed the data", pzxid: "transaction that last changed the list of children",
  ctime: "created", mtime: "last changed", version: "of the data", cversion: "version of the list of children", aversion: "version of the ACL",
};

/** Returns the rules of a node that the caller may see, or the reason why there is no list. */
const rulesOf = (path) => api.get("validators", { path }).then(
  (answer) => answer.validators.map(({ name, kind, mode, paths, exclude }) => ({ name, kind, mode, paths, exclude })),
  (error) => (error.name === "NoAuth" ? "You may not list the rules." : error.message));

export class NodeView {
  /** account says who uses the page. changed(path) is called after the user has changed a node, and gone(path) for a missing one. */
  constructor(account, changed, gone) {
    Object.assign(this, { account, changed, gone, path: "", form: "", editor: null, opened: 0, drawn: "" });
    this.view = element("section", { class: "node", "aria-label": "Node" });
    this.whoCan = new WhoCan();
    this.hosts = new Hosts();
  }

  /** Closes the editor, unless the user wants to keep its text. It reports whether the editor is closed. */
  leave() {
    if (!mayDrop(this.editor?.isTyped(), this.editor?.saving)) return false;
    this.editor?.release();
    this.editor = null;
    return true;
  }

  /** Shows a node. An editor that is open stays, so call leave before another node. */
  async open(path) {
    if (this.editor) return this.editor.notice();
    if (path !== this.path) {
      Object.assign(this, { path, form: "", drawn: "", transactions: transactions(path) });
      fill(this.view, this.heading()); // the buttons of the last node must not act on this one
    }
    const mine = ++this.opened, latest = () => mine === this.opened && !this.editor, parent = parentOf(path);
    const acl = (of) => api.get("acl", { path: of }).then((answer) => answer.acl, () => null);
    try {
      const [node, own, above, letters, rules] = await Promise.all([
        api.get("node", { path }), acl(path), parent ? acl(parent) : null, askPermissions(this.account.caller, path), rulesOf(path)]);
      if (!latest()) return;
      Object.assign(this, { node, acl: own, above, letters, rules, data: bytesOf(node) });
      this.account.learn(path, own);
      this.hosts.open(path, node.stat.numChildren > 0);
      const state = JSON.stringify([node.stat.mzxid, own, above, letters, rules, this.account.caller]);
      if (state !== this.drawn) this.transactions.refresh();
      if (state !== this.drawn) this.draw(); // otherwise a comparison and the selected text stay
      this.showStat();
      this.drawn = state;
    } catch (error) {
      if (error.name === "NoNode") this.gone(path);
      const past = error.name === "NoNode" && await history(path, undefined, (version) => this.restore(version));
      if (!latest()) return;
      this.drawn = "";
      fill(this.view, this.heading(), this.missing(error, past));
    }
  }

  /** Says why the node is not shown. It moves the list of transactions, so call it only for the node that is chosen now. */
  missing(error, past) {
    if (error.name === "NoAuth" && this.account.caller.account) {
      const below = this.account.granted.filter((one) => one !== this.path && one.startsWith(join(this.path, ""))).slice(0, 50);
      return [say(below.length > 0 ? "quiet" : "error", `You may not read this node. ${error.message}`),
        below.length > 0 && [element("h2", {}, "Your roles name these nodes below it"), element("ul", {}, below.map((one) => element("li", {}, nodeLink(one))))]];
    }
    if (error.name === "NoAuth") return say("error", "You may not read this node. Log in as a user whom its permissions name.");
    if (error.name !== "NoNode") return say("error", error.message);
    return element("div", {}, say("", "There is no such node."), button("Create", () => this.change(() => this.create(this.path))),
      element("h2", {}, "History"), element("div", { class: "past" }, this.transactions.view, past));
  }

  /** Lets the user create a missing node, or a child of a node that exists. Among etcd's keys it creates a key. @param {string} path */
  async create(path) {
    let parent = path;
    while (!await readIfExists(parent).catch(() => true)) parent = parentOf(parent);
    const rest = path.slice(join(parent, "").length), { key } = await keysAt(parent, true);
    const made = await (key === undefined ? createChild(parent, rest) : createKey(rest ? (await keysAt(path, true)).named : `${key}/`));
    if (made) location.hash = link(made);
  }

  heading() {
    const parts = this.path.split("/").filter(Boolean);
    const crumbs = parts.map((name, i) => {
      const path = "/" + parts.slice(0, i + 1).join("/");
      return [i > 0 && ["/", element("wbr")], i < parts.length - 1 ? element("a", { href: link(path) }, name) : element("strong", {}, name)];
    });
    const copy = () => navigator.clipboard.writeText(this.path).then(() => inform("The path is in the clipboard."), fail);
    return element("div", { class: "heading" }, element("a", { class: "back", href: "#tree", "aria-label": "Back to the list" }, "‹"),
      element("h1", {}, element("a", { href: link("/") }, "/"), crumbs), navigator.clipboard && button("Copy path", copy));
  }

  draw() {
    const { stat, path } = this.node, caller = this.account.caller, text = this.data ? textOf(this.data) : "";
    const huge = isHuge(this.data), obstacle = huge ? "The data is too large" : text === null ? "The data is not text" : "";
    const has = (letter) => this.letters?.includes(letter) ?? may(caller, letter === "d" ? this.above : this.acl, letter);
    const copies = path !== "/" && !["/grove", "/zookeeper"].some((root) => isWithin(path, root)), isRule = path.startsWith(rulePath(""));
    const goTo = (made) => { if (made) location.hash = link(made); };
    const action = (label, run, properties) => button(label, () => this.change(run), properties);
    this.content = element("div");
    this.past = element("div", {}, say("quiet", "…"));
    Object.assign(this, { summary: element("p", { class: "summary" }), metadata: element("dl"), uploads: has("w") });
    this.actions = element("div", { class: "buttons" },
      has("w") && button("Edit", () => this.edit(text), { disabled: obstacle !== "", title: obstacle || "e", id: "edit" }),
      has("c") && stat.ephemeralOwner === "0x0" && action("New child", () => this.create(path)),
      has("a") && action("Permissions", () => editPermissions(path, caller)),
      copies && action("Copy", () => copyTree(path).then(goTo)), action("Export", () => exportTree(path)),
      has("d") && copies && action("Move", () => copyTree(path, true).then(goTo)),
      has("d") && path !== "/" && !isRule && action("Delete", () => deleteTree(path), { class: "danger" }));
    fill(this.view, this.heading(), this.summary, this.actions, this.hosts.view, this.content,
      element("h2", {}, "History"), element("div", { class: "past" }, this.transactions.view, this.past), element("h2", {}, "Permissions"), this.whoCan.show(path, this.acl, caller),
      element("h2", {}, "Rules"), this.ruleTable(), element("h2", {}, "Metadata"), this.metadata);
    this.showData(this.form || (text === null ? "hex" : !huge && isDocument(text) ? "json" : "text"));
    this.showHistory(has("w"));
  }

  showData(form, all = false) {
    const uploads = this.uploads && button("Upload", () => this.change(() => upload(this.path)));
    if (!this.data?.length) return fill(this.content, say("quiet", this.data ? "The data is empty. " : "The node has no data. ", uploads));
    const shown = show(this.data, form, all);
    const tab = (name, label) => button(label, () => { this.form = name; this.showData(name); }, { "aria-pressed": String(form === name) });
    fill(this.content, element("div", { class: "buttons tabs" }, tab("text", "Text"), tab("json", "JSON"), tab("hex", "Hex"),
      button("Download", () => download(this.path.split("/").at(-1) || "root", this.data)), uploads),
      element("pre", { class: shown.json ? "data numbered" : "data", tabindex: "0" }, shown.json ? lines(shown.text, true) : shown.text),
      isHuge(this.data) ? say("quiet", "This is only the beginning. Download has all the data.") :
        shown.cut && button(`Show all ${bytes(this.data.length)}`, () => this.showData(form, true)));
  }

  async showHistory(restores) {
    const place = this.past;
    fill(place, await history(this.path, this.node.stat.version, restores && ((version) => this.restore(version))));
  }

  ruleTable() {
    if (typeof this.rules === "string") return say("quiet", this.rules);
    if (this.rules.length === 0) return say("quiet", "No rule that you may see covers this node.");
    return table(["rule", "kind", "mode", "paths"], this.rules.map(({ name, kind, mode, paths, exclude }) => [nodeLink(rulePath(name), name), kind,
      badge({ enforce: "good", off: "quiet" }[mode] ?? "warning", mode), element("code", {}, pathsOf({ paths, exclude }))]), { class: "node-rules" });
  }

  showStat() {
    const times = { ctime: true, mtime: true }, { stat } = this.node;
    patch(this.summary, `version ${stat.version}, ${bytes(stat.dataLength)}`, stat.mtime > 0 && [", changed ", ago(stat.mtime)],
      stat.numChildren > 0 && `, ${count(stat.numChildren, "child node")}`,
      stat.ephemeralOwner !== "0x0" && [", ephemeral of session ", element("a", { href: "#sessions" }, stat.ephemeralOwner)]);
    patch(this.metadata, Object.entries(stat).map(([name, value]) => [
      element("dt", {}, name), element("dd", {}, times[name] && value ? new Date(value).toISOString() : name.endsWith("zxid") ? zxidText(value) : String(value),
        meanings[name] && element("span", { class: "quiet" }, ` (${meanings[name]})`))]));
  }

  /** Runs a dialog, and shows the node as it is then. */
  async change(action) {
    const path = this.path;
    await action().catch(fail);
    this.changed(path);
    await this.open(this.path);
  }

  edit(text) {
    if (text === null || this.editor) return;
    if (mixesLineEnds(text)) return fail(new Error("The data mixes different ends of lines, which this editor would change. Use another program."));
    const editor = this.editor = new Editor(this.node, text, this.acl ?? [], () => {
      if (this.editor === editor) this.editor = null; // a save can outlast its editor
      this.open(this.path);
    });
    this.drawn = "";
    fill(this.actions);
    fill(this.content, this.editor.view);
    this.editor.focus();
  }

  restore(version) {
    return this.change(() => restore(this.path, version));
  }
}
