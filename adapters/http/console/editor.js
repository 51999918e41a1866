// The editor for the data of a node. It writes nothing unless the text was changed, and only onto the data that it has shown.

import { createAgain } from "./acl.js";
import * as api from "./api.js";
import { Code } from "./code.js";
import { bytesOf, difference, textOf } from "./data.js";
import { button, checkbox, element, fill } from "./dom.js";
import { mayDrop, protect } from "./drafts.js";
import { indent, isDocument, oneLineLike, syntaxError } from "./json.js";

/** Reports whether a text has ends of lines that a textarea would change. */
export function mixesLineEnds(text) {
  return text.includes("\r\n") && /[^\r]\n|^\n/.test(text) || /\r(?!\n)/.test(text);
}

export class Editor {
  /** node is an answer of the server, text its data, and acl its ACL. closed() is called when the editor has saved or was cancelled. */
  constructor(node, text, acl, closed) {
    Object.assign(this, { node, acl, stored: text, closed, windows: text.includes("\r\n"), wasJSON: isDocument(text), saving: false });
    this.oneLine = indent(text) !== null && oneLineLike(text);
    this.code = new Code("Data", "data", (typed) => /^\s*[{[]/.test(typed));
    this.code.value = this.oneLine ? indent(text) : text;
    this.initial = this.code.value;
    this.release = protect(() => this.isTyped());
    this.problem = element("p", { class: "error", role: "alert" });
    this.state = element("span", { class: "syntax" });
    this.changes = element("div");
    this.keepsLine = checkbox("Save on one line, as it is stored", "line", true);
    this.view = element("div", { class: "editor", keydown: (event) => this.key(event), input: () => this.check() }, this.problem, this.code.view,
      element("div", { class: "buttons" },
        button("Save", () => this.save(), { class: "primary", title: "Ctrl+Enter" }), button("Cancel", () => this.cancel(), { title: "Escape" }),
        button("Compare", () => fill(this.changes, difference(this.stored, this.data()))), button("Indent", () => this.indent()),
        this.oneLine ? this.keepsLine : null, this.state), this.changes);
    this.check();
  }

  focus() {
    this.code.input.setSelectionRange(0, 0);
    this.code.input.focus();
  }

  isTyped() {
    return this.code.value !== this.initial;
  }

  /** Returns the text as it would be stored. */
  data() {
    const typed = this.code.value;
    if (this.oneLine && this.keepsLine.firstChild.checked && isDocument(typed)) return this.oneLine(typed);
    return this.windows ? typed.replaceAll("\n", "\r\n") : typed;
  }

  key(event) {
    if (event.key === "Escape") this.cancel();
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) this.save();
  }

  /** Says whether the text is JSON, if it looks so or was so. */
  check() {
    const meant = this.wasJSON || /^\s*\{/.test(this.code.value), error = meant && syntaxError(this.code.value);
    fill(this.state, meant && element("span", { class: error ? "warning" : "good" }, error ? `Not JSON: ${error}` : "Valid JSON"));
    fill(this.changes);
  }

  indent() {
    const indented = indent(this.code.value);
    if (indented === null) fill(this.problem, "Only valid JSON can be indented.");
    else this.code.value = indented + (this.code.value.endsWith("\n") ? "\n" : "");
  }

  cancel() {
    if (mayDrop(this.isTyped())) this.close();
  }

  close() {
    this.release();
    this.closed();
  }

  async save() {
    const data = this.data(), { path, stat } = this.node;
    if (data === this.stored) return this.close();
    if (this.saving || this.wasJSON && syntaxError(data) && !confirm("The data was JSON, and your text is not. Save it anyway?")) return;
    this.saving = true;
    try {
      // A version repeats when the node is deleted and created again, and an mzxid does not.
      await api.transact([{ op: "check", path, mzxid: stat.mzxid }, { op: "set", path, data }], async () => {
        if ((await api.get("node", { path, sync: true })).stat.mzxid !== stat.mzxid) throw new api.Failure(412, "BadVersion", "");
        await api.put("node", { path, data, version: stat.version });
      });
      this.close();
    } catch (error) {
      if (error.name === "BadVersion") this.conflict();
      else if (error.name === "NoNode") this.deleted();
      else fill(this.problem, error.message);
    } finally {
      this.saving = false;
    }
  }

  /** Looks whether an event of the node has changed its data. */
  async notice() {
    const now = await api.get("node", { path: this.node.path }).catch((error) => (error.name === "NoNode" ? null : this.node));
    if (this.saving) return;
    if (!now) this.deleted();
    else if (now.stat.mzxid !== this.node.stat.mzxid) this.conflict();
  }

  deleted() {
    const again = async () => { if (await createAgain(this.node.path, this.data(), this.acl)) this.close(); };
    fill(this.problem, "The node was deleted meanwhile, so your text is not saved. ", button("Create it again with your text", again));
  }

  conflict() {
    fill(this.problem, "The node has changed meanwhile, so your text is not saved. ", button("Compare with the new data", () => this.catchUp()));
  }

  /** Shows what saving would now change, and allows it. */
  async catchUp() {
    try {
      const node = await api.get("node", { path: this.node.path, sync: true }), text = textOf(bytesOf(node) ?? new Uint8Array());
      if (text === null) throw new Error("The new data is not text. Copy your text, and cancel.");
      Object.assign(this, { node, stored: text });
      fill(this.problem, "Save now replaces the new data with your text.");
      fill(this.changes, difference(text, this.data()));
    } catch (error) {
      if (error.name === "NoNode") return this.deleted();
      fill(this.problem, error.message, " ", button("Compare with the new data", () => this.catchUp()));
    }
  }
}
