// The editor and the upload for the data of a node. The editor writes nothing unless the text was changed, and only onto the data that it has shown.

import { createAgain } from "./acl.js";
import { Code } from "./code.js";
import { base64Of, difference, isHuge, read, readIfExists, textOf } from "./data.js";
import { Dialog } from "./dialog.js";
import { button, checkbox, element, field, fill } from "./dom.js";
import { locked, mayDrop, outcome, protect } from "./drafts.js";
import { indent, isDocument, mostColored, oneLineLike, syntaxError } from "./json.js";
import { messageField } from "./message.js";
import { fail, inform } from "./notice.js";

/** Reports whether a text has ends of lines that a textarea would change. */
export function mixesLineEnds(text) {
  return text.includes("\r\n") && /[^\r]\n|^\n/.test(text) || /\r(?!\n)/.test(text);
}

/**
 * Replaces the data that a node had when it was read. A version repeats when the node is created again, and an mzxid does not.
 * @param {import("./api.js").Writer} writer @param {{path: string, stat: {mzxid: number}}} node @param {string | Uint8Array} data
 */
function replace(writer, { path, stat }, data) {
  const content = typeof data === "string" ? { data } : { data_base64: base64Of(data) };
  return writer.transact([{ op: "check", path, mzxid: stat.mzxid }, { op: "set", path, ...content }]);
}

/** Lets the user replace the data of a node with the bytes of a file. @param {string} path */
export function upload(path) {
  const dialog = new Dialog(`Upload to ${path}`, "Preview", field("A file, whose bytes replace the data", "file", { type: "file", required: true }), { wide: true });
  return dialog.review(async () => {
    const [file] = dialog.field("file").files;
    if (isHuge({ length: file?.size })) throw new Error("The file has more than 8 MiB. Use “grove set”.");
    const data = new Uint8Array(await file.arrayBuffer()), node = await read("node", { path });
    dialog.show("Save", difference(node.bytes, data));
    return { node, data };
  }, ({ node, data }) => replace(dialog.writer, node, data));
}

export class Editor {
  /** node is an answer of the server, text its data, and acl its ACL. closed() is called when the editor has saved or was cancelled. */
  constructor(node, text, acl, closed) {
    Object.assign(this, { node, acl, stored: text, closed, windows: text.includes("\r\n"), wasJSON: isDocument(text), saving: false });
    this.mark = text.startsWith("\ufeff") ? "\ufeff" : ""; // a byte order mark stays first, so it is not in the field
    text = text.slice(this.mark.length);
    this.oneLine = indent(text) !== null && oneLineLike(text);
    this.code = new Code("Data", "data", (typed) => /^\s*[{[]/.test(typed));
    this.code.value = this.oneLine ? indent(text) : text;
    this.initial = this.code.value;
    this.release = protect(() => this.saving || this.isTyped());
    this.problem = element("p", { class: "error", role: "alert" });
    this.state = element("span", { class: "syntax" });
    this.changes = element("div");
    this.keepsLine = checkbox("Save on one line, as it is stored", "line", true);
    this.primary = button("Save", () => this.save(), { class: "primary", title: "Ctrl+Enter" });
    this.message = messageField();
    this.fields = element("fieldset", {}, this.problem, this.code.view, this.message.view);
    this.tools = element("fieldset", { class: "buttons" }, button("Compare", () => this.compare()), button("Indent", () => this.indent()), this.oneLine && this.keepsLine);
    this.view = element("div", { class: "editor", keydown: (event) => this.key(event), input: () => this.typed() }, this.fields,
      element("div", { class: "buttons" }, this.primary, button("Cancel", () => this.cancel(), { title: "Escape" }), this.tools, this.state), this.changes);
    this.check();
  }

  focus() {
    this.code.input.setSelectionRange(0, 0);
    this.code.input.focus();
  }

  isTyped() {
    return this.code.value !== this.initial;
  }

  /** Returns the text as it would be stored. Only valid JSON goes on one line: in other text, a line break can separate two values. */
  data() {
    const typed = this.code.value;
    if (this.oneLine && this.keepsLine.firstChild.checked && isDocument(typed)) return this.mark + this.oneLine(typed);
    return this.mark + (this.windows ? typed.replaceAll("\n", "\r\n") : typed);
  }

  key(event) {
    if (event.key === "Escape") this.cancel();
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) this.save();
  }

  /** Follows a keystroke. What takes time waits for a pause. */
  typed() {
    if (this.code.value.length <= mostColored) this.check();
    const compares = this.changes.hasChildNodes();
    clearTimeout(this.pause);
    this.pause = setTimeout(() => {
      if (!this.saving) this.check();
      if (compares) this.compare();
    }, 500);
  }

  compare() {
    fill(this.changes, difference(this.stored, this.data()));
  }

  /** Says whether the text is JSON, if it looks so or was so. */
  check() {
    const meant = this.wasJSON || /^\s*\{/.test(this.code.value), error = meant && syntaxError(this.code.value);
    fill(this.state, meant && element("span", { class: error ? "warning" : "good" }, error ? `Not JSON: ${error}` : "Valid JSON"));
  }

  indent() {
    const indented = indent(this.code.value);
    if (indented === null) fill(this.problem, "Only valid JSON can be indented.");
    else this.code.value = indented + (this.code.value.endsWith("\n") ? "\n" : "");
    this.typed();
  }

  cancel() {
    if (mayDrop(this.isTyped(), this.saving)) this.close();
  }

  close() {
    this.release();
    this.closed();
  }

  async save() {
    const data = this.data(), { path } = this.node;
    if (this.saving) return;
    if (data === this.stored) return this.close();
    if (this.wasJSON && syntaxError(data) && !confirm("The data was JSON, and your text is not. Save it anyway?")) return;
    this.saving = this.tools.disabled = true;
    fill(this.problem);
    fill(this.state, "Saving …");
    const error = await locked(this.fields, this.primary, () => replace(this.message.writer, this.node, data)).then(() => null, (failure) => failure);
    this.saving = this.tools.disabled = false;
    if (!error) return this.finish(`Saved ${path}.`);
    if (!this.view.isConnected) return fail(new Error(`${path} – ${outcome(error, "saved")}`));
    this.check();
    if (error.unknown) this.doubtful = data; // it may still arrive
    fill(this.problem, outcome(error, "saved"));
    if (error.unknown || ["BadVersion", "NoNode"].includes(error.name)) await this.notice();
  }

  finish(news) {
    inform(news);
    this.close();
  }

  /** Looks whether the data of the node has changed, and whether it is now the text of a save without an answer. */
  async notice() {
    const known = this.node, now = await readIfExists(known.path).catch(() => known);
    if (this.saving || known !== this.node || now?.stat.mzxid === known.stat.mzxid) return;
    if (!now) return this.deleted();
    if (textOf(now.bytes) !== this.doubtful) return this.conflict();
    if (this.doubtful === this.data()) return this.finish(`${known.path} now has your text, from your save or from another client.`);
    Object.assign(this, { node: now, stored: this.doubtful, initial: null, doubtful: undefined });
    fill(this.problem, "The node now has the text of your last save. What you have typed since then is not saved yet.");
  }

  deleted() {
    const again = async () => { if (await createAgain(this.node.path, this.data(), this.acl, this.message.view.control.value)) this.close(); };
    fill(this.problem, "The node was deleted meanwhile, so your text is not saved. ", button("Create it again with your text", again));
  }

  conflict() {
    fill(this.problem, "The node has changed meanwhile, ", this.doubtful === undefined ? "so your text is not saved. " : "perhaps after your save. ",
      button("Compare with the new data", () => this.catchUp()));
  }

  /** Shows what saving would now change, and allows it. */
  async catchUp() {
    try {
      const node = await read("node", { path: this.node.path }), text = textOf(node.bytes);
      if (text === null) throw new Error("The new data is not text. Copy your text, and cancel.");
      Object.assign(this, { node, stored: text, doubtful: undefined });
      fill(this.problem, "Save now replaces the new data with your text.");
      this.compare();
    } catch (error) {
      if (error.name === "NoNode") return this.deleted();
      fill(this.problem, error.message, " ", button("Compare with the new data", () => this.catchUp()));
    }
  }
}
