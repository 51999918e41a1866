// The form that asks whether a user may do something, and why.

import { allRights, manages, pages } from "./access.js";
import * as api from "./api.js";
import { badge, cleanPath, element, field, fill, say } from "./dom.js";

export class Can {
  /** account says who uses the page. */
  constructor(account) {
    Object.assign(this, { account, asked: 0, home: "/" });
    this.user = field("User; empty for you", "user");
    this.operation = element("select", { name: "operation" }, ["read", "write", "create", "delete", "admin", ...allRights].map((one) => element("option", {}, one)));
    this.path = field("Path", "path", { value: "/" });
    this.form = element("form", { class: "search", submit: (event) => { event.preventDefault(); this.ask(); }, input: () => { this.reset(); this.draw(); } },
      this.user, element("label", { class: "field" }, "Operation", this.operation), this.path, element("button", { class: "primary" }, "Ask"));
    this.answer = element("div", { class: "answer", role: "status" });
    this.view = element("div", { class: "list" }, pages("can"), element("h1", {}, "Can a user do this?"), this.form, this.answer);
  }

  /** Shows the fields that the caller and the operation need. The path is the caller's first grant, until the user types another. */
  draw() {
    const home = this.account.granted[0] ?? "/", input = this.path.querySelector("input");
    if (home !== this.home && input.value === this.home) input.value = home;
    this.home = home;
    this.user.hidden = !manages(this.account.caller);
    this.path.hidden = allRights.includes(this.operation.value);
  }

  /** Forgets the answer. */
  reset() {
    this.asked++;
    fill(this.answer);
  }

  async ask() {
    const mine = ++this.asked, valueOf = (label) => !label.hidden && label.control.value || undefined;
    const answer = await api.get("can", { user: valueOf(this.user), operation: this.operation.value, path: valueOf(this.path) && cleanPath(valueOf(this.path)), sync: true }).then(
      ({ allowed, because }) => say("", allowed ? badge("good", "yes") : badge("error", "no"), " ", because), (error) => say("error", error.message));
    if (mine === this.asked) fill(this.answer, answer);
  }
}
