// Shows who can use a node. In a space the ACL does not tell that, because a user needs a role too.

import * as api from "./api.js";
import { element, patch, say, table } from "./dom.js";
import { Poll } from "./poll.js";

const words = { c: "create", d: "delete", r: "read", w: "write", a: "administer" };
const ofNode = { ...words, c: "create children" };
const spell = (perms, names) => [...perms].map((letter) => names[letter]).join(", ") || "nothing";

const aclTable = (acl, heads) => table(heads, acl.map((entry) => [`${entry.scheme}:${entry.id}`, spell(entry.perms, words)]), { class: "acl" });

export class WhoCan {
  constructor() {
    Object.assign(this, { path: "", acl: null, caller: null, subject: "" });
    this.view = element("div", { class: "permissions" });
    this.poll = new Poll((signal) => api.get("permissions", { path: this.path }, signal), 10); // no event tells of a new role
    setInterval(() => this.view.offsetParent && !document.hidden && this.tick(), 1000);
  }

  /** Returns the view for a node. acl is null if the caller may not read it. */
  show(path, acl, caller) {
    const subject = JSON.stringify([path, acl, caller]);
    if (subject !== this.subject) this.poll.reset();
    Object.assign(this, { path, acl, caller, subject });
    this.draw();
    this.tick();
    return this.view;
  }

  /** Reports whether roles can matter. Other callers read no node of a space. */
  get asks() {
    return Boolean(this.acl && (this.caller.account || this.caller.super));
  }

  async tick() {
    if (this.asks && await this.poll.tick()) this.draw();
  }

  draw() {
    if (!this.acl) return patch(this.view, say("quiet", "You may not read them."));
    if (!this.asks) return patch(this.view, aclTable(this.acl, ["who", "may"]));
    patch(this.view, element("div", {}, this.poll.show((answer) => this.tables(answer))), aclTable(this.acl, ["entry of the ACL", "allows at most"]));
  }

  tables({ space, own, users, roles, more }) {
    const { account, super: all } = this.caller, others = users.filter(({ name }) => !account?.accounts.includes(name));
    const row = ({ name, perms }) => [name === "world:anyone" ? "a client without a login" : name, spell(perms, ofNode)];
    return [table(["who", "can"], [{ name: "you", perms: own }, ...others].map(row), { class: "who-can" }),
      more && say("warning", "There are too many users or roles to list all. Ask about one user in ", element("a", { href: "#can" }, "Check access"), "."),
      !space && say("quiet", "Other users can do at most what the ACL allows them. Administrators can do everything."),
      space && say("quiet", `In the space ${space}, a user needs both a role and an entry of the ACL. So world:anyone there means anyone with a role. `,
        users.length === 0 ? "Its owners see the other users." : "The list lacks SSO users, who get their roles when they log in.",
        !all && " Administrators can do everything, and can give roles that you do not see."),
      roles.length > 0 && table(["role", "allows at most"], roles.map(row), { class: "node-roles" })];
  }
}
