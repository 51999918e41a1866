// The view of the keys of etcd's clients. The server has escaped the bytes that cannot be shown.

import * as api from "./api.js";
import { Dialog } from "./dialog.js";
import { button, bytes, checkbox, count, element, field, fill, isWithin, nodeLink, number, say } from "./dom.js";
import { forgetList, listTable } from "./table.js";

const previewBytes = 100; // that the server sends of a value

/** Shows a lease with its id in hexadecimal digits, as etcdctl does. */
function leaseOf(key) {
  return key.lease && [element("code", {}, BigInt(key.lease).toString(16).padStart(16, "0")), key.ttl && ` of ${number(key.ttl / 1000)} s`];
}

const valueOf = (key) => [element("code", {}, key.preview), key.size > previewBytes && element("span", { class: "quiet" }, ` … ${bytes(key.size)}`)];

/** Reports whether a key has the name that etcd's clients give to a contender for a lock or in an election. */
export const isLock = (key) => Boolean(key.lease) && key.key.endsWith(`/${BigInt(key.lease).toString(16)}`);

/** Returns the keys at and below a node. key is the node's own name, if it lies among etcd's keys. @param {string} path */
export async function keysAt(path, onlyName = false) {
  const { entries, more, pages } = await (onlyName ? api.get("keys", { path, limit: 1 }).then((page) => ({ entries: [], pages: [page] })) : api.getAll("keys", { path, limit: 1000 }))
    .catch((error) => (["NoAuth", "Unimplemented"].includes(error.name) ? { entries: [], pages: [{}] } : Promise.reject(error)));
  return { named: pages[0].key, key: pages[0].revision > 0 ? pages[0].key : undefined, keys: entries.filter((one) => isWithin(one.path, path)), more };
}

/** Reads one key, or returns undefined. @param {string} name */
const readKey = async (name) => (await api.get("keys", { prefix: name, limit: 1 })).keys.find((one) => one.key === name);

/** Lets the user create a key. suggested is escaped, like the keys in the list. The promise has the path of the key's node, or "". */
export async function createKey(suggested = "") {
  let made;
  await new Dialog("New key", "Create", [field("Key", "key", { required: true, autofocus: true, value: suggested }),
    checkbox("A backslash begins an escape, such as \\xff for a byte", "escapes", suggested.includes("\\")), field("Value", "value", { rows: 5 })], { wide: true })
    .run(async (dialog) => {
      const typed = dialog.field("key").value, key = dialog.field("escapes").checked ? typed : typed.replaceAll("\\", "\\\\");
      made = await dialog.writer.post("keys", { key, data: dialog.field("value").value });
    });
  return made?.path ?? "";
}

/** Deletes one key, if it still has the revision that the dialog shows. @param {string} name */
export function deleteKey(name) {
  const dialog = new Dialog(`Delete the key ${name}?`, "Preview", [], { danger: true });
  return dialog.review(async () => {
    const key = await readKey(name);
    if (!key) throw new Error("The key does not exist any more.");
    dialog.show("Delete key", say("", `Its value at revision ${key.mod_revision}: `, valueOf(key)), say("", "Other keys with this prefix stay."),
      key.lease && say("warning", "A running client keeps this key with the lease ", leaseOf(key), ".",
        isLock(key) && " It belongs to a lock or an election: another client can then win while the holder still works."));
    return key;
  }, (key) => dialog.writer.remove("keys", { key: name, mod_revision: key.mod_revision }));
}

export class Keys {
  constructor() {
    this.form = element("form", { class: "search", submit: (event) => { event.preventDefault(); this.search(); } },
      field("Prefix", "prefix"), element("button", { class: "primary" }, "List"), button("New key", async () => await createKey(this.prefix) && this.load()));
    this.results = element("div", { class: "keys" });
    this.progress = element("div", { class: "progress buttons", role: "status" });
    this.view = element("div", { class: "list", scroll: () => { this.top = this.view.scrollTop; } }, element("h1", {}, "etcd keys"), this.form,
      say("quiet", "The keys that you may read. In the list and in the prefix, \\\\ stands for a backslash, \\t for a tab, \\n for a line break, and \\xff for a byte."), this.results, this.progress);
    Object.assign(this, { running: new AbortController(), prefix: "", pages: 1, top: 0 });
  }

  /** Forgets the keys, as after a change of the login. */
  reset() {
    this.running.abort();
    fill(this.results);
  }

  search() {
    Object.assign(this, { prefix: this.form.elements.prefix.value, pages: 1, top: 0 });
    forgetList("etcd-keys");
    fill(this.results);
    this.load();
  }

  /** Reads the pages that were shown again, or adds the page after a key to the keys that are shown. */
  async load(after = undefined, shown = []) {
    this.running.abort();
    const { signal } = this.running = new AbortController(), all = [...shown];
    this.view.scrollTop = this.top;
    fill(this.progress, "Loading …");
    try {
      let page = { next: after };
      for (let left = after ? 1 : this.pages; left > 0 && (page.next || !page.keys); left--) {
        page = await api.get("keys", { prefix: this.prefix, after: page.next }, signal);
        all.push(...page.keys);
      }
      signal.throwIfAborted();
      if (after) this.pages++;
      fill(this.results, all.length > 0 && listTable("etcd-keys", ["key", "value", "version", "create revision", "mod revision", "lease", ""], all, (key) => [
        nodeLink(key.path, key.key), valueOf(key), String(key.version), String(key.create_revision), String(key.mod_revision), leaseOf(key),
        button("Delete", async () => await deleteKey(key.key) && this.load(), { class: "small danger", "data-of": key.key })]));
      fill(this.progress, page.next && button("More keys", () => this.load(page.next, all)),
        element("span", {}, count(all.length, "key"), page.revision > 0 && ` at revision ${page.revision}`, ".", page.next && " The filter and the order cover only these keys.",
          !page.complete && " Many follow that you may not read: give a longer prefix."));
    } catch (error) {
      if (signal.aborted) return;
      fill(this.progress, error.name === "NoAuth" ? "You may read none of these keys." : element("span", { class: "error" }, `${error.message}.`));
    }
  }
}
