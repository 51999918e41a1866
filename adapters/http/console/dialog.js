// A dialog with a form. It stays open, with all that was typed, until its action has succeeded.

import { button, element, fill } from "./dom.js";
import { mayDrop, protect } from "./drafts.js";
import { fail } from "./notice.js";

export class Dialog {
  /** With protects false, Cancel drops the typed text without a question. */
  constructor(title, action, content, { danger = false, wide = false, protects = true } = {}) {
    this.primary = element("button", { class: danger ? "primary danger" : "primary" }, action);
    this.result = element("div", { class: "result", "aria-live": "polite" });
    this.error = element("p", { class: "error", role: "alert" });
    this.form = element("form", {}, element("h2", {}, title), content, this.result, this.error,
      element("div", { class: "buttons" }, button("Cancel", () => this.cancel()), this.primary));
    this.element = element("dialog", { class: wide && "wide" }, this.form);
    const initial = this.typed();
    this.isTyped = () => protects && this.typed() !== initial;
    this.busy = false;
  }

  typed() {
    return JSON.stringify([...this.form.querySelectorAll("textarea, input:not([type])")].map((input) => input.value));
  }

  /** Returns a field by its name. */
  field(name) {
    return this.form.querySelector(`[name=${name}]`);
  }

  /** Shows something above the buttons, and gives the main button another label. */
  show(action, ...content) {
    this.primary.textContent = action;
    fill(this.result, ...content);
  }

  /**
   * Opens the dialog. Its main button calls submit, which keeps the dialog open by throwing an error or by returning false.
   * The promise says whether submit has succeeded.
   */
  run(submit = () => true) {
    fail(null); // the message of the last action would soon be outdated
    const release = protect(this.isTyped);
    return new Promise((resolve) => {
      this.end = (done) => {
        release();
        this.element.remove();
        resolve(done);
      };
      this.form.addEventListener("submit", (event) => {
        event.preventDefault();
        this.attempt(async () => { if (await submit(this) !== false) this.close(true); });
      });
      this.form.addEventListener("input", () => fill(this.error));
      // A browser lets a page refuse only every second cancel, but every key.
      this.element.addEventListener("keydown", (event) => {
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

  /** Runs one action at a time, and shows its error. */
  async attempt(action) {
    if (this.busy) return;
    this.busy = true;
    this.primary.setAttribute("aria-disabled", "true");
    fill(this.error);
    try {
      await action();
    } catch (error) {
      if (this.element.open) fill(this.error, error.message);
      else fail(error); // Cancel does not stop a request that is under way
    } finally {
      this.busy = false;
      this.primary.removeAttribute("aria-disabled");
    }
  }

  cancel() {
    if (mayDrop(this.isTyped())) this.close(false);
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
