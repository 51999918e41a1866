// The tree of nodes. Only the rows that can be seen are in the page, so a hundred thousand children cost nothing to scroll.

import * as api from "./api.js";
import { element, join, parentOf, patch } from "./dom.js";
import { throttled } from "./poll.js";

const height = 28; // of a row, in pixels, as in style.css
const pageSize = 10000; // names in one answer
const mostOpened = 10; // grants to which the tree opens by itself
const recheck = 3000; // milliseconds between two looks at the private rows, for which the page gets no events

/** The loaded children of one node: their names in order, what is known of them, and those that are open. */
class Folder {
  constructor(path) {
    Object.assign(this, { path, names: [], stats: new Map(), folders: new Map(), open: false, loading: null, late: new Set() });
    this.unlisted = false; // the user may not list the node, and the names are those on the way to the user's grants
    this.begun = this.shown = 0; // the numbers of the newest load, and of the load that has given the names
  }

  /** Finds the place of a name. */
  place(name) {
    let low = 0, high = this.names.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.names[middle] < name) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Takes over a change of a child. Each load under way keeps it in its list in late: a page that was read before lacks it. */
  change(kind, name) {
    for (const list of this.late) list.push([kind, name]);
    this.update(kind, name);
  }

  update(kind, name) {
    const at = this.place(name), there = this.names[at] === name;
    if (kind !== "deleted" && !there) this.names.splice(at, 0, name); // a private node appears when its ACL is opened
    if (kind !== "deleted" || !there) return;
    this.names.splice(at, 1);
    this.folders.delete(name);
  }
}

export class Tree {
  /** select(path) is called when somebody chooses a node, fail(error) when children cannot be read. granted() returns the paths in the user's roles. */
  constructor(select, fail, granted) {
    Object.assign(this, { select, fail, granted, rows: [], chosen: "/", root: new Folder(""), drawing: false });
    this.root.open = true;
    this.root.names = ["/"];
    this.space = element("div", { class: "space", role: "presentation" });
    this.view = element("div", {
      class: "tree", role: "tree", tabindex: "0", "aria-label": "Nodes", id: "tree", keydown: (event) => this.key(event),
      scroll: () => this.draw(), click: (event) => this.click(event),
    }, this.space);
    this.describeShown = throttled(() => api.sleep(60).then(() => this.describe(this.rows.slice(...this.range()))), 0);
    new ResizeObserver(() => this.draw()).observe(this.view);
    setInterval(() => this.view.offsetParent && !document.hidden && this.checkPrivate(), recheck);
  }

  /** Finds the folder of a path among those that were opened. */
  folder(path) {
    if (path === "") return this.root;
    let folder = this.root.folders.get("/");
    for (const name of path.split("/").filter(Boolean)) folder = folder?.folders.get(name);
    return folder;
  }

  /** Returns the names of the children of a node that lead to one of the user's grants. */
  waysFrom(path) {
    const start = join(path, "");
    return [...new Set(this.granted().filter((one) => one !== path && one.startsWith(start)).map((one) => one.slice(start.length).split("/")[0]))].sort();
  }

  /** Opens a node: reads all its children, page by page, and shows each page at once. */
  async open(path) {
    const name = path === "/" ? "/" : path.slice(path.lastIndexOf("/") + 1);
    const parent = this.folder(parentOf(path));
    if (!parent) return;
    const folder = parent.folders.get(name) ?? new Folder(path);
    parent.folders.set(name, folder);
    folder.open = true;
    folder.loading ??= this.load(folder).finally(() => { folder.loading = null; });
    await folder.loading;
  }

  async load(folder) {
    const names = [], late = [], number = ++folder.begun;
    folder.late.add(late);
    folder.stats.clear();
    try {
      for (let after; ;) {
        const page = await api.get("children", { path: folder.path, limit: pageSize, after });
        if (number < folder.shown) return; // a later load has ended first, and may have had other permissions
        names.push(...page.children);
        if (after === undefined && folder.names.length === 0) { // the first page is there at once
          folder.names = [...page.children];
          this.changed();
        }
        if (!page.next) {
          Object.assign(folder, { names, unlisted: false, shown: number });
          for (const [kind, name] of late) folder.update(kind, name);
          return;
        }
        after = page.next;
      }
    } catch (error) {
      if (number < folder.shown) return;
      if (error.name === "NoAuth") Object.assign(folder, { names: this.waysFrom(folder.path), unlisted: true, shown: number });
      if (error.status === 401) folder.names = []; // they belong to the last login
      if (error.name !== "NoAuth" || folder.names.length === 0) folder.open = false;
      if (error.name !== "NoNode" && error.status !== 401) this.fail(error); // the login page tells of that
    } finally {
      folder.late.delete(late);
      this.changed();
    }
  }

  close(path) {
    const folder = this.folder(path);
    if (!folder || path === "/") return;
    folder.open = false;
    this.changed();
  }

  /** Opens a node and all above it. */
  async openDownTo(path) {
    const way = [];
    for (let at = path; at !== ""; at = parentOf(at)) way.unshift(at);
    for (const one of way) if (!this.folder(one)?.open || this.folder(one).loading) await this.open(one);
  }

  /** Opens the first of the user's grants, and the way to the others and to the chosen node. */
  async openGrants() {
    for (const [i, path] of this.granted().slice(0, mostOpened).entries()) await this.openDownTo(i === 0 ? path : parentOf(path));
    await this.reveal(this.chosen);
  }

  /** Shows a node: opens everything above it, and scrolls there. */
  async reveal(path) {
    this.chosen = path;
    await this.openDownTo(parentOf(path) || "/");
    if (this.chosen !== path) return; // somebody has chosen another one meanwhile
    this.build();
    this.scroll();
  }

  /** Finds the chosen row; -1 if it is not in the list. */
  place() {
    const folder = this.folder(parentOf(this.chosen)), name = this.chosen.slice(this.chosen.lastIndexOf("/") + 1) || "/";
    return this.rows.findIndex((row) => row.name === name && row.folder === folder);
  }

  /** Brings the chosen row into sight. */
  scroll() {
    const at = this.place();
    this.missing = at < 0; // it may still come
    if (this.missing) return this.draw();
    const top = at * height, view = this.view, bottom = top + height - view.clientHeight;
    const far = top < view.scrollTop - height || bottom > view.scrollTop + height;
    if (far) view.scrollTop = (top + bottom) / 2;
    else view.scrollTop = Math.max(bottom, Math.min(top, view.scrollTop));
    this.draw();
  }

  /** Takes over the changes of a transaction. */
  apply(changes) {
    for (const { kind, path } of changes) {
      const parent = this.folder(parentOf(path));
      const name = path.slice(path.lastIndexOf("/") + 1);
      if (!parent || kind === "changed" && parent.stats.get(name)?.version !== undefined) continue; // a row shows nothing of the data
      parent.stats.delete(name);
      const above = this.folder(parentOf(parent.path));
      above?.stats.delete(parent.path.slice(parent.path.lastIndexOf("/") + 1) || "/");
      parent.change(kind, name);
    }
    this.changed();
  }

  /** Lists the parent of a missing node again if the node has a row. No event tells that a private node was deleted. */
  async drop(path) {
    const parent = this.folder(parentOf(path)), name = path.slice(path.lastIndexOf("/") + 1);
    if (parent?.open && parent.names[parent.place(name)] === name) await this.open(parent.path);
  }

  /** Reads everything that is open again. */
  async reload(folder = this.root) {
    if (folder !== this.root && folder.open) await this.load(folder);
    for (const one of [...folder.folders.values()]) await this.reload(one);
  }

  /** Draws the rows anew, at most once for each frame. */
  changed() {
    if (this.drawing) return;
    this.drawing = true;
    requestAnimationFrame(() => {
      this.drawing = false;
      this.build();
      if (this.missing) this.scroll();
      else this.draw();
    });
  }

  build() {
    const rows = [];
    const walk = (folder, depth) => {
      for (const name of folder.names) {
        rows.push(new Row(folder, name, depth));
        const inner = folder.folders.size > 0 && folder.folders.get(name);
        if (inner && inner.open) walk(inner, depth + 1);
      }
    };
    walk(this.root, 0);
    this.rows = rows;
    this.space.style.height = `${rows.length * height}px`;
  }

  /** Returns the places of the first row that is in the page, and of the first one after those. */
  range() {
    const from = Math.max(0, Math.floor(this.view.scrollTop / height) - 5);
    return [from, Math.min(this.rows.length, from + Math.ceil(this.view.clientHeight / height) + 10)];
  }

  /** Asks whether the private rows in sight are still there. */
  async checkPrivate() {
    if (this.checking) return;
    this.checking = true;
    const rows = this.rows.slice(...this.range()).filter((row) => row.folder.stats.get(row.name)?.hidden);
    await this.describe(rows, true).finally(() => { this.checking = false; });
  }

  draw() {
    const [from, to] = this.range();
    patch(this.space, this.rows.slice(from, to).map((row, i) => row.element(from + i, this))); // a click needs its row to stay
    const chosen = this.space.querySelector("[aria-selected=true]");
    if (chosen) this.view.setAttribute("aria-activedescendant", chosen.id);
    this.describeShown();
  }

  /** Asks for the sizes of rows that have none yet, or again of all, with one request for each folder. */
  async describe(rows, again = false) {
    const missing = new Map();
    for (const row of rows) {
      if (row.name !== "/" && (again || !row.folder.stats.has(row.name))) missing.set(row.folder, [...(missing.get(row.folder) ?? []), row.name]);
    }
    let learned = false;
    for (const [folder, names] of missing) {
      if (folder.unlisted) {
        const statOf = (name) => api.get("children", { path: join(folder.path, name), limit: 1 })
          .then((answer) => answer.stat, (error) => (error.name === "NoAuth" ? { hidden: true } : { absent: error.name === "NoNode" }));
        await Promise.all(names.map(async (name) => folder.stats.set(name, await statOf(name))));
        learned = true;
        continue;
      }
      const first = folder.place(names[0]), last = folder.place(names.at(-1));
      const page = await api.get("children", { path: folder.path, limit: last - first + 1, after: folder.names[first - 1], stat: true }).catch(() => null);
      if (!page) continue;
      for (const name of names) folder.stats.set(name, null); // one that is gone meanwhile is not asked for again
      page.children.forEach((name, i) => folder.stats.set(name, page.stats[i] ?? { hidden: true }));
      learned = true;
      // One that is missing may be private, so that no event removes its row.
      const gone = names.find((name) => !page.children.includes(name));
      if (gone) await this.drop(join(folder.path, gone));
    }
    if (learned) this.changed();
  }

  click(event) {
    const row = this.rows[event.target.closest("[data-row]")?.dataset.row];
    if (!row) return;
    if (event.target.closest(".toggle")) this.toggle(row);
    else this.choose(row);
  }

  toggle(row) {
    if (row.isOpen()) this.close(row.path());
    else this.open(row.path());
  }

  choose(row) {
    this.chosen = row.path();
    this.scroll();
    this.select(this.chosen);
  }

  key(event) {
    const at = Math.max(0, this.place()), row = this.rows[at];
    const page = Math.max(1, Math.floor(this.view.clientHeight / height) - 1);
    const steps = { ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page, Home: -at, End: this.rows.length - 1 - at };
    if (event.ctrlKey || event.altKey || event.metaKey || !row) return;
    if (event.key in steps) this.choose(this.rows[Math.min(this.rows.length - 1, Math.max(0, at + steps[event.key]))]);
    else if (event.key === "ArrowRight" && !row.isOpen()) this.open(this.chosen);
    else if (event.key === "ArrowRight" && this.rows[at + 1]?.depth > row.depth) this.choose(this.rows[at + 1]);
    else if (event.key === "ArrowLeft" && row.isOpen() && this.chosen !== "/") this.close(this.chosen);
    else if (event.key === "ArrowLeft" && at > 0) this.choose(this.rows.findLast((other, i) => i < at && other.depth < row.depth) ?? row);
    else return;
    event.preventDefault();
  }
}

/** One node in the list. */
class Row {
  constructor(folder, name, depth) {
    Object.assign(this, { folder, name, depth });
  }

  path() {
    return this.name === "/" ? "/" : join(this.folder.path, this.name);
  }

  isOpen() {
    return this.folder.folders.get(this.name)?.open ?? false;
  }

  element(at, tree) {
    const stat = this.folder.stats.get(this.name), open = this.isOpen(), children = stat?.numChildren;
    const toggle = this.name !== "/" && (children > 0 || open || stat?.hidden && tree.waysFrom(this.path()).length > 0);
    const made = element("div", {
      class: "row", role: "treeitem", id: `row-${at}`, "data-row": at, "aria-level": this.depth + 1, "aria-selected": String(this.path() === tree.chosen),
      "aria-expanded": toggle ? String(open) : undefined, title: this.path(),
    }, element("span", { class: toggle ? "toggle" : "leaf", "aria-hidden": "true" }, toggle ? (open ? "▾" : "▸") : ""),
    element("span", { class: "name" }, this.name),
    stat?.ephemeralOwner && stat.ephemeralOwner !== "0x0" ? element("span", { class: "tag", title: "ephemeral" }, "session") : null,
    stat?.hidden ? element("span", { class: "tag quiet", title: "You may not read this node" }, "private") : null,
    stat?.absent ? element("span", { class: "tag quiet", title: "A role of yours names this node, but it does not exist" }, "missing") : null,
    children > 0 ? element("span", { class: "count", title: "children" }, children.toLocaleString("en")) : null);
    made.style.transform = `translateY(${at * height}px)`;
    made.style.paddingInlineStart = `${this.depth * 14 + 4}px`;
    return made;
  }
}
