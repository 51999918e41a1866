// The view of one node: its data, Stat, ACL and history, and the buttons that change it.

import * as api from "./api.js";
import { bytesOf, indent, show, textOf } from "./data.js";
import { ago, ask, bytes, element, field, fill, join, link, parentOf, table } from "./dom.js";
import { history } from "./history.js";
import { may } from "./permissions.js";

export class NodeView {
  /** caller() is who uses the page; fail(error) shows an error. */
  constructor(caller, fail) {
    Object.assign(this, { caller, fail, path: "", form: "", editing: false, stale: false });
    this.view = element("section", { class: "node", "aria-label": "Node" });
  }

  /** Shows a node. An editor that is open stays, unless another node is shown. */
  async open(path) {
    if (this.editing && path === this.path) {
      this.stale = true;
      this.warn();
      return;
    }
    Object.assign(this, { path, editing: false, stale: false });
    const parent = parentOf(path);
    const acl = (of) => api.get("acl", { path: of }).then((answer) => answer.acl, () => null);
    try {
      const [node, own, above] = await Promise.all([api.get("node", { path }), acl(path), parent ? acl(parent) : null]);
      if (this.path !== path || this.editing) return;
      Object.assign(this, { node, acl: own, above, data: bytesOf(node) });
      this.draw();
    } catch (error) {
      if (this.path === path) fill(this.view, this.heading(), await this.missing(error));
    }
  }

  async missing(error) {
    if (error.name !== "NoNode") return element("p", { class: "error" }, error.message);
    return element("div", {}, element("p", {}, "There is no such node."), element("h3", {}, "History"),
      await history(this.path, undefined, (version) => this.restore(version)));
  }

  heading() {
    const parts = this.path.split("/").filter(Boolean);
    const crumbs = parts.map((name, i) => {
      const path = "/" + parts.slice(0, i + 1).join("/");
      return [i > 0 ? "/" : null, i < parts.length - 1 ? element("a", { href: link(path) }, name) : element("strong", {}, name)];
    });
    return element("div", { class: "heading" }, element("a", { class: "back", href: "#tree", "aria-label": "Back to the list" }, "‹"),
      element("h1", {}, element("a", { href: link("/") }, "/"), crumbs),
      element("button", { type: "button", title: "Copy the path", click: () => navigator.clipboard?.writeText(this.path) }, "Copy"));
  }

  draw() {
    const { stat } = this.node, caller = this.caller();
    const can = { set: may(caller, this.acl, "w"), create: may(caller, this.acl, "c"), remove: may(caller, this.above, "d") && this.path !== "/", acl: may(caller, this.acl, "a") };
    const text = this.data ? textOf(this.data) : "";
    const button = (label, action, properties = {}) => element("button", { type: "button", click: action, ...properties }, label);
    this.content = element("div");
    this.past = element("div", {}, element("p", { class: "quiet" }, "…"));
    fill(this.view, this.heading(),
      element("p", { class: "summary" }, `version ${stat.version}, ${bytes(stat.dataLength)}, changed `, ago(stat.mtime) || "never",
        stat.ephemeralOwner === "0x0" ? null : [", ephemeral of session ", element("a", { href: "#sessions" }, stat.ephemeralOwner)]),
      element("div", { class: "buttons" },
        can.set && button("Edit", () => this.edit(text), { disabled: text === null, title: text === null ? "The data is not text" : "e", id: "edit" }),
        can.create && button("New child", () => this.create()), can.acl && button("Permissions", () => this.permit()),
        can.remove && button("Delete", () => this.remove(), { class: "danger" })),
      this.content, element("h2", {}, "History"), this.past, element("h2", {}, "Permissions"), this.permissions(),
      element("h2", {}, "Stat"), this.stat());
    this.showData(this.form || (text !== null && indent(text) ? "json" : text === null ? "hex" : "text"));
    this.showHistory(can.set);
  }

  showData(form, all = false) {
    if (this.data === null) return fill(this.content, element("p", { class: "quiet" }, "The node has no data."));
    const shown = show(this.data, form, all);
    const tab = (name, label) => element("button", {
      type: "button", "aria-pressed": String(form === name), click: () => { this.form = name; this.showData(name); },
    }, label);
    fill(this.content, element("div", { class: "buttons tabs" }, tab("text", "Text"), tab("json", "JSON"), tab("hex", "Hex")),
      this.data.length === 0 ? element("p", { class: "quiet" }, "The data is empty.") : element("pre", { class: "data", tabindex: "0" }, shown.text),
      shown.cut ? element("button", { type: "button", click: () => this.showData(form, true) }, `Show all ${bytes(this.data.length)}`) : null);
  }

  async showHistory(restores) {
    const path = this.path, place = this.past;
    fill(place, await history(path, this.node.stat.version, restores && ((version) => this.restore(version))));
  }

  permissions() {
    if (!this.acl) return element("p", { class: "quiet" }, "You may not read them.");
    const words = { c: "create", d: "delete", r: "read", w: "write", a: "administer" };
    return table(["who", "may"], this.acl.map((entry) => [`${entry.scheme}:${entry.id}`, [...entry.perms].map((letter) => words[letter]).join(", ")]));
  }

  stat() {
    const times = { ctime: true, mtime: true };
    return element("dl", {}, Object.entries(this.node.stat).map(([name, value]) => [
      element("dt", {}, name), element("dd", {}, times[name] && value ? new Date(value).toISOString() : String(value))]));
  }

  /** Makes a change, and shows the node as it is then. */
  async change(action) {
    try {
      await action();
      this.fail(null);
    } catch (error) {
      this.fail(error);
    }
    await this.open(this.path);
  }

  edit(text) {
    if (text === null || this.editing) return;
    const windows = text.includes("\r\n");
    if (windows && /[^\r]\n|^\n/.test(text) || /\r(?!\n)/.test(text)) {
      this.fail(new Error("The data mixes different ends of lines, which this editor would change. Use another program."));
      return;
    }
    const input = element("textarea", { rows: Math.min(30, Math.max(8, text.split("\n").length + 1)), spellcheck: "false", "aria-label": "Data" });
    input.value = text;
    this.editing = true;
    this.notice = element("p", { class: "error", role: "alert", hidden: true });
    const close = () => { this.editing = false; this.open(this.path); };
    const save = async () => {
      const data = windows ? input.value.replaceAll("\n", "\r\n") : input.value;
      try {
        await api.put("node", { path: this.path, data, version: this.node.stat.version });
        this.fail(null);
        close();
      } catch (error) {
        this.warn(error.name === "BadVersion" ? undefined : error.message);
      }
    };
    input.addEventListener("keydown", (event) => {
      if (event.key === "Escape" && (input.value === text.replaceAll("\r\n", "\n") || confirm("Throw away your changes?"))) close();
      if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) save();
    });
    fill(this.content, this.notice, input, element("div", { class: "buttons" },
      element("button", { type: "button", class: "primary", title: "Ctrl+Enter", click: save }, "Save"), element("button", { type: "button", title: "Escape", click: close }, "Cancel")));
    input.focus();
    input.setSelectionRange(0, 0);
  }

  /** Tells somebody who edits that the node has changed, or another reason why it is not saved. */
  warn(message = "The node has changed meanwhile, so your text cannot be saved. Copy it, and begin again with Cancel.") {
    if (!this.notice) return;
    this.notice.textContent = message;
    this.notice.hidden = false;
  }

  async create() {
    const got = await ask("New child of " + this.path, "Create", field("Name", "name", { required: true, autofocus: true }), field("Data", "data", { rows: 5 }));
    if (!got?.name) return;
    const path = join(this.path, got.name);
    await this.change(async () => {
      await api.post("node", { path, data: got.data.replaceAll("\r\n", "\n") });
      location.hash = link(path);
    });
  }

  async remove() {
    const got = await ask(`Delete ${this.path}?`, "Delete", element("p", {}, "Only a node without children can be deleted."));
    if (!got) return;
    await this.change(async () => {
      await api.remove("node", { path: this.path, version: this.node.stat.version });
    });
  }

  async permit() {
    const lines = this.acl.map((entry) => `${entry.perms} ${entry.scheme}:${entry.id}`).join("\n");
    const got = await ask("Permissions of " + this.path, "Save",
      element("p", {}, "One entry on a line: any of the letters c (create), d (delete), r (read), w (write), a (administer), and who."),
      field("Entries", "entries", { rows: 6, autofocus: true, value: lines }));
    if (!got) return;
    const acl = got.entries.split("\n").map((line) => line.trim()).filter(Boolean).map((line) => {
      const [, perms, scheme, id] = /^(\S+)\s+([^:]+):?(.*)$/.exec(line) ?? [null, line, "", ""];
      return { perms, scheme, id };
    });
    await this.change(() => api.put("acl", { path: this.path, acl, version: this.node.stat.aversion }));
  }

  async restore(version) {
    if (!await ask(`Restore version ${version}?`, "Restore", element("p", {}, "Its data is written as a new version."))) return;
    await this.change(() => api.post("rollback", { path: this.path, to: version }));
  }
}
