// A dialog with a form. It stays open, with all that was typed, until its action has succeeded.

import { button, element, fill } from "./dom.js";
import { locked, mayDrop, outcome, protect } from "./drafts.js";
import { messageField } from "./message.js";
import { fail, inform } from "./notice.js";

const readingTime = 1000; // milliseconds

export class Dialog {
  /**
   * With protects false, the dialog saves nothing, and Cancel drops the typed text without a question.
   * A dialog that writes has a field for a message, and sends its writes with this.writer.
   */
  constructor(title, action, content, { danger = false, wide = false, protects = true, writes = protects } = {}) {
    const message = writes ? messageField() : {};
    this.writer = message.writer;
    this.primary = element("button", { class: danger ? "primary danger" : "primary" }, action);
    this.result = element("div", { class: "result", "aria-live": "polite" });
    this.error = element("p", { class: "error", role: "alert" });
    this.fields = element("fieldset", {}, content, this.result, message.view);
    this.progress = element("span", { class: "quiet", role: "status" });
    this.form = element("form", {}, element("h2", {}, title), element("div", { class: "fields" }, this.fields), this.error,
      element("div", { class: "buttons" }, this.progress, button("Cancel", () => this.cancel()), this.primary));
    this.element = element("dialog", { class: wide && "wide" }, this.form);
    const initial = this.typed();
    this.isTyped = () => protects && this.typed() !== initial;
    Object.assign(this, { title, protects, busy: false, saving: false, doubtful: false, previewed: 0 });
  }

  typed() {
    return JSON.stringify([...this.form.querySelectorAll("textarea, input:not([type])")].map((input) => input.value));
  }

  retitle(title) {
    this.title = this.form.querySelector("h2").textContent = title;
  }

  /** Returns a field by its name. */
  field(name) {
    return this.form.querySelector(`[name=${name}]`);
  }

  /** Shows something above the buttons, and gives the main button another label. */
  show(action, ...content) {
    this.primary.textContent = action;
    this.previewed = action !== "Preview" && content.length > 0 ? performance.now() : 0;
    fill(this.result, ...content);
  }

  /** Reports whether a key would confirm a preview by accident: Enter in a field, or a key on the button before the user can read. */
  isHasty({ key, target }) {
    if (!this.previewed) return false;
    return target === this.primary ? ["Enter", " "].includes(key) && performance.now() - this.previewed < readingTime : key === "Enter" && target.matches("input");
  }

  /**
   * Opens the dialog. Its main button calls submit, which keeps the dialog open by throwing an error or by returning false.
   * submit counts as a save, unless the button says Preview or Download. The promise says whether submit has succeeded.
   */
  run(submit = undefined) {
    fail(null); // the message of the last action would soon be outdated
    const release = protect(() => this.saving || this.isTyped());
    return new Promise((resolve) => {
      this.end = (done) => {
        release();
        this.element.remove();
        resolve(done);
      };
      this.form.addEventListener("submit", (event) => {
        event.preventDefault();
        const saves = Boolean(submit) && this.protects && !["Preview", "Download"].includes(this.primary.textContent);
        this.attempt(async () => {
          if (await submit?.(this) === false) return;
          if (saves && document.getElementById("notice").hidden) inform(`${this.title.replace(/\?$/, "")}: ${this.done()}.`);
          this.close(true);
        }, saves);
      });
      // Neither a double click nor a held Enter confirms what the first press has shown.
      this.primary.addEventListener("click", (event) => event.detail > 1 && event.preventDefault());
      this.form.addEventListener("input", () => fill(this.error));
      // A browser lets a page refuse only every second cancel, but every key.
      this.element.addEventListener("keydown", (event) => {
        if (event.key === "Enter" && event.repeat && !event.target.matches("textarea") || this.isHasty(event)) event.preventDefault();
        if (event.key !== "Escape") return;
        event.preventDefault();
        this.cancel();
      });
      this.element.addEventListener("cancel", (event) => {
        if (event.target !== this.element) return; // the chooser of files sends this event too
        event.preventDefault();
        this.cancel();
      });
      this.element.addEventListener("close", () => this.end(false));
      document.body.append(this.element);
      this.element.showModal();
    });
  }

  /**
   * Opens the dialog for a write that must meet what the user has seen. look() reads the state and shows it, and write(seen)
   * gets its result. If the state has changed by then, the dialog looks again.
   * @template T @param {() => Promise<T>} look @param {(seen: T) => Promise<any>} write
   */
  review(look, write) {
    let seen = null;
    const again = async () => {
      seen = null;
      this.show("Preview");
      seen = await look();
      return false;
    };
    const done = this.run(() => (!seen ? again() : write(seen).catch(async (error) => {
      if (!["BadVersion", "NoNode"].includes(error.name)) throw error;
      await again().catch((failure) => Promise.reject(failure.temporary ? error : failure));
      throw new Error(`${this.doubtful ? "somebody" : "another client"} has made a change since the preview. This is the new preview.`);
    })));
    this.form.addEventListener("change", () => this.attempt(again));
    if (this.form.checkValidity()) this.attempt(again);
    return done;
  }

  done() {
    return this.primary.textContent === "Save" ? "saved" : "done";
  }

  /** Runs one action at a time with locked fields, and shows its error. */
  async attempt(action, saves = false) {
    if (this.busy) return;
    Object.assign(this, { busy: true, saving: saves });
    fill(this.error);
    fill(this.progress, saves ? "Saving …" : "Waiting for the server …");
    try {
      await locked(this.fields, this.primary, action);
    } catch (error) {
      const doubt = this.doubtful && !error.unknown ? " (Your earlier attempt got no answer, and may have been made.)" : "";
      const message = saves ? outcome(error, this.done()) + doubt : error.message.replace("; the change may have been made", "");
      this.doubtful ||= saves && error.unknown;
      if (this.element.open) fill(this.error, message);
      else if (saves) fail(new Error(`${this.title} – ${message}`));
    } finally {
      Object.assign(this, { busy: false, saving: false });
      fill(this.progress);
    }
  }

  cancel() {
    if (mayDrop(this.isTyped(), this.saving)) this.close(false);
  }

  close(done) {
    this.element.close(); // it gives the focus back
    this.end(done);
  }
}

/** Asks a question, and calls submit if the answer is yes. */
export function ask(title, action, text, submit, danger = true) {
  return new Dialog(title, action, element("p", {}, text), { danger }).run(submit);
}
