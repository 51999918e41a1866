// The view of the keys of etcd's clients. The server has escaped the bytes that cannot be shown.

import * as api from "./api.js";
import { button, bytes, count, element, field, fill, nodeLink, number, say, table } from "./dom.js";

const previewBytes = 100; // that the server sends of a value

/** Shows a lease with its id in hexadecimal digits, as etcdctl does. */
function leaseOf(key) {
  return key.lease && [element("code", {}, BigInt(key.lease).toString(16).padStart(16, "0")), key.ttl && ` of ${number(key.ttl / 1000)} s`];
}

export class Keys {
  constructor() {
    this.form = element("form", { class: "search", submit: (event) => { event.preventDefault(); this.load(); } },
      field("Prefix", "prefix"), element("button", { class: "primary" }, "List"));
    this.results = element("div", { class: "keys" });
    this.progress = element("div", { class: "progress buttons", role: "status" });
    this.view = element("div", { class: "list" }, element("h1", {}, "etcd keys"), this.form,
      say("quiet", "The keys that you may read. \\xff stands for a byte, and \\\\ for a backslash."), this.results, this.progress);
    this.running = new AbortController();
  }

  /** Forgets the keys, as after a change of the login. */
  reset() {
    this.running.abort();
    fill(this.results);
  }

  /** Shows the first page of a prefix, or adds the page after a key to those that are shown. */
  async load(prefix = this.form.elements.prefix.value, after = undefined, shown = []) {
    this.running.abort();
    const { signal } = this.running = new AbortController();
    if (!after) fill(this.results);
    fill(this.progress, "Loading …");
    try {
      const page = await api.get("keys", { prefix, after }, signal), all = [...shown, ...page.keys];
      signal.throwIfAborted();
      fill(this.results, all.length > 0 && table(["key", "value", "version", "create revision", "mod revision", "lease"], all.map((key) => [
        nodeLink(key.path, key.key),
        [element("code", {}, key.preview), key.size > previewBytes && element("span", { class: "quiet" }, ` … ${bytes(key.size)}`)],
        String(key.version), String(key.create_revision), String(key.mod_revision), leaseOf(key)])));
      fill(this.progress, page.next && button("More keys", () => this.load(prefix, page.next, all)),
        element("span", {}, count(all.length, "key"), page.revision > 0 && ` at revision ${page.revision}`, ".",
          !page.complete && " Many follow that you may not read: give a longer prefix."));
    } catch (error) {
      if (signal.aborted) return;
      fill(this.progress, error.name === "NoAuth" ? "You may read none of these keys." : element("span", { class: "error" }, `${error.message}.`));
    }
  }
}
