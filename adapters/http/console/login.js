// Who uses the page. The scheme digest accepts every password, and a wrong one is merely another identity. So the page
// looks for what a login opens, and says so if it finds nothing.

import * as api from "./api.js";
import { Dialog } from "./dialog.js";
import { button, count, element, field, fill, join, parentOf, say } from "./dom.js";
import { fail, inform } from "./notice.js";
import { fits, hidesHash } from "./permissions.js";

const mostProbed = 40; // children of each node that is probed

/** Returns the paths at which the page tests a login: a node, its parents, and the first children of it and of the root. */
async function probes(path) {
  const paths = new Set();
  for (let at = path; at !== ""; at = parentOf(at)) paths.add(at);
  for (const parent of new Set([path, "/"])) {
    const page = await api.get("children", { path: parent, limit: mostProbed }).catch(() => ({ children: [] }));
    for (const name of page.children) paths.add(join(parent, name));
  }
  return [...paths];
}

/** Reports whether the caller could see an ACL only because its password fits one of the entries. */
function provesPassword(acl, who) {
  const own = acl.filter((entry) => entry.scheme === "digest" && fits(entry, who));
  const others = acl.filter((entry) => entry.scheme !== "digest" && fits(entry, who)).map((entry) => entry.perms).join("");
  return !others.includes("a") && own.some((entry) => !hidesHash(entry) || !others.includes("r"));
}

/** Finds out what a login has gained. */
async function gainOf(caller, user, path) {
  if (caller.super) return { confirmed: true, text: "You are a superuser, and pass every check." };
  if (caller.who.includes(`sasl:${user}`)) return { confirmed: true, text: `The server has confirmed the password. You are sasl:${user}.` };
  const paths = await probes(path);
  const acls = await Promise.all(paths.map((one) => api.get("acl", { path: one }).then((answer) => answer.acl, () => null)));
  const opened = paths.filter((_, i) => acls[i] && provesPassword(acls[i], caller.who));
  if (opened.length > 0) return { confirmed: true, text: `The password fits the permissions of ${opened.slice(0, 5).join(", ")}.` };
  return {
    confirmed: false,
    text: `The password may be wrong. The server does not know it as that of a superuser or a SASL user, and it opens none of the ${count(paths.length, "node")} ` +
      "that the console has tried. Any password is accepted as a digest identity, but only the right one opens nodes.",
  };
}

export class Account {
  /** path() is the node that the user looks at. changed() is called after a login or a logout. */
  constructor(path, changed) {
    Object.assign(this, { path, changed, caller: { who: [], super: false }, user: "", gain: null });
    this.view = document.getElementById("account");
    this.draw();
  }

  /** Asks the server who the caller is, and asks the user for a login if the server demands one. */
  async identify() {
    try {
      this.caller = await api.get("whoami");
      this.draw();
    } catch (error) {
      if (error.status !== 401 || !await this.logIn(error.message)) fail(error);
    }
  }

  /** Marks the login as confirmed if an ACL that the caller has just read proves the password. */
  learn(path, acl) {
    if (!this.gain || this.gain.confirmed || !acl || !provesPassword(acl, this.caller.who)) return;
    this.gain = { confirmed: true, text: `The password fits the permissions of ${path}.` };
    this.draw();
  }

  draw() {
    const proved = this.caller.who.filter((one) => !one.startsWith("ip:") && one !== "super");
    const shown = proved.includes(`sasl:${this.user}`) ? proved.filter((one) => !one.startsWith("digest:")) : proved;
    const mark = this.caller.super ? " (superuser)" : this.gain?.confirmed === false ? " (unconfirmed)" : "";
    fill(this.view, button(shown.length > 0 ? shown.join(" ") + mark : "Log in", () => this.logIn(),
      { id: "login", title: this.gain?.text, class: this.gain?.confirmed === false && "warning" }),
    this.user && button("Log out", () => this.logOut()));
  }

  async logIn(why) {
    const dialog = new Dialog("Log in", "Log in", [why && say("", why), field("User", "user", { autocomplete: "username", autofocus: true, required: true }),
      field("Password", "password", { type: "password", autocomplete: "current-password" })], { protects: false });
    let warned = false;
    dialog.form.addEventListener("input", () => {
      warned = false;
      dialog.show("Log in");
    });
    const done = await dialog.run(async () => {
      const user = dialog.field("user").value, before = api.currentLogin();
      let accepted = false;
      api.setLogin(user, dialog.field("password").value);
      try {
        const caller = await api.get("whoami"), gain = await gainOf(caller, user, this.path());
        accepted = dialog.element.open && (gain.confirmed || warned);
        if (accepted) Object.assign(this, { caller, user, gain });
        else dialog.show("Continue anyway", element("p", { class: "warning" }, gain.text));
        warned = true;
        return accepted;
      } finally {
        if (!accepted) api.restoreLogin(before);
      }
    });
    if (!done) return false;
    this.draw();
    inform(this.gain.confirmed ? this.gain.text : "");
    this.changed();
    return true;
  }

  async logOut() {
    api.setLogin("", "");
    Object.assign(this, { caller: { who: [], super: false }, user: "", gain: null });
    this.draw();
    fail(null);
    this.changed();
    await this.identify();
  }
}
