// Who uses the page. The scheme digest accepts every password, and a wrong one is merely another identity. So the page
// asks what a login opens, and says so if it finds nothing.

import * as api from "./api.js";
import { Dialog } from "./dialog.js";
import { button, count, element, field, fill, say } from "./dom.js";
import { fail, inform } from "./notice.js";

/** Says what a login has gained, from an answer of /v1/whoami with a path. */
function gainOf(caller, user) {
  if (caller.super) return { confirmed: true, text: "You are a superuser, and pass every check." };
  if (caller.who.includes(`sasl:${user}`)) return { confirmed: true, text: `The server has confirmed the password. You are sasl:${user}.` };
  if (caller.opens) return { confirmed: true, text: `The password fits the permissions of ${caller.opens.slice(0, 5).join(", ")}.` };
  return {
    confirmed: false,
    text: `The password may be wrong. It is not that of a superuser or a SASL user, and it opens none of the ${count(caller.tried, "node")} ` +
      "that the server has tried. Any password is accepted as a digest identity, but only the right one opens nodes.",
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

  /** Tries an unconfirmed password again at a node whose ACL names the user. */
  async learn(path, acl) {
    const { gain, user } = this;
    if (!gain || gain.confirmed || !acl?.some((entry) => entry.scheme === "digest" && entry.id.startsWith(`${user}:`))) return;
    const caller = await api.get("whoami", { path }).catch(() => null);
    if (!caller || gain !== this.gain) return;
    this.gain = gainOf(caller, user);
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
    let tried = null; // the last attempt, which the user can accept although it has gained nothing
    dialog.form.addEventListener("input", () => dialog.show("Log in"));
    const done = await dialog.run(async () => {
      const user = dialog.field("user").value, password = dialog.field("password").value;
      const repeated = tried?.user === user && tried.password === password && dialog.result.hasChildNodes();
      if (!repeated) tried = { user, password, caller: await api.tryLogin(user, password, this.path()) };
      if (tried.caller.wrong_password) throw new Error("The password is wrong."); // each further request would be a failed login
      const gain = gainOf(tried.caller, user);
      if (!dialog.element.open) return false;
      if (!gain.confirmed && !repeated) {
        dialog.show("Continue anyway", element("p", { class: "warning" }, gain.text));
        return false;
      }
      // Each request with a wrong password counts as a failed login, so the polls would lock the user out at this address.
      api.setLogin(user, password, (error) => this.logOut(new Error(`You are logged out: ${error.message}`)));
      Object.assign(this, { caller: tried.caller, user, gain });
    });
    if (!done) return false;
    this.draw();
    inform(this.gain.confirmed ? this.gain.text : "");
    this.changed();
    return true;
  }

  /** Forgets the login, and shows why if the user has not asked for it. */
  async logOut(why = null) {
    api.setLogin("", "");
    Object.assign(this, { caller: { who: [], super: false }, user: "", gain: null });
    this.draw();
    fail(why);
    this.changed();
    await this.identify();
  }
}
