// Who uses the page. The scheme digest accepts every password, and a wrong one is merely another identity. So the page
// asks what a login opens, and says so if it finds nothing. The password of an account is exchanged for a token at once.
// Only a token outlasts a reload.

import * as api from "./api.js";
import { Dialog } from "./dialog.js";
import { button, count, element, field, fill, isWithin, say } from "./dom.js";
import { keepToken, keptToken } from "./kept.js";
import { nameUnavailable } from "./members.js";
import { fail, inform, warn } from "./notice.js";
import { Poll } from "./poll.js";
import { beginLogin, finishLogin, offeredProviders } from "./provider.js";

const tokenLife = 3600_000; // milliseconds. A token cannot make another, so the page then asks for the password again
const anonymous = { who: [], super: false };

/** Says what a login has gained, from an answer of /v1/whoami with a path. */
function gainOf(caller, user) {
  if (caller.super) return { confirmed: true, text: "You are a superuser, and pass every check." };
  if (caller.who.includes(`sasl:${user}`)) return { confirmed: true, text: `The server has confirmed the password. You are sasl:${user}.` };
  if (caller.opens) return { confirmed: true, text: `The password matches the ACL of ${caller.opens.slice(0, 5).join(", ")}.` };
  return {
    confirmed: false,
    text: `The password may be wrong. It is not that of a superuser or a SASL user, and it opens none of the ${count(caller.tried ?? 0, "node")} ` +
      "that the server has tried. Any password is accepted as a digest identity, but only the right one opens nodes.",
  };
}

/** A member without a leader may lack the newest password, and after a restart it checks none. @param {api.Failure} error */
async function explainOutage(error) {
  if (error.name !== "ConnectionLoss") throw error;
  const dead = await api.get("members").then(({ members }) => nameUnavailable(members), () => "");
  error.message = `This member cannot confirm your login now: ${dead ? `${dead}, and ` : ""}${error.message.replace("server is not serving: ", "")}.`;
  throw error;
}

/** Returns the grants in the roles of a caller, and in the limit of its token. The tree leads to their paths. */
async function grantsOf({ account, super: all }, signal) {
  if (!account || all) return [];
  const grants = [...account.token?.limit?.grants ?? []];
  for (let after, more = account.roles?.length > 0; more; more = after !== undefined) {
    const page = await api.get("roles", { after }, signal);
    grants.push(...page.roles.filter((role) => account.roles.includes(role.name)).flatMap((role) => role.grants ?? []));
    after = page.next;
  }
  return grants;
}

/** Returns the names and paths of the spaces in which a caller has a right, first those that it owns. */
async function spacesOf({ account, super: all }, signal) {
  if (!account || all) return [];
  const { spaces } = await api.get("spaces", {}, signal), owns = ({ name }) => account.owns?.includes(name) ?? false;
  return spaces.map(({ name, path }) => ({ name, path })).sort((a, b) => owns(b) - owns(a));
}

export class Account {
  /**
   * path() is the node that the user looks at. changed() is called after a login or a logout, rightsChanged() when roles have
   * changed. mayLeave() drops what the user has typed, and reports whether the user agrees.
   */
  constructor(path, changed, rightsChanged, mayLeave) {
    Object.assign(this, { path, changed, rightsChanged, mayLeave, caller: anonymous, user: "", gain: null, grants: [], granted: [], spaces: [], asking: null });
    this.login = ""; // see api.setLogin
    this.ownToken = ""; // the id of the token, if the page has got it for itself
    this.standing = new Poll((signal) => this.refresh(signal), 3);
    this.arrival = finishLogin();
    this.view = document.getElementById("account");
    this.draw();
  }

  /** Asks the server who the caller is, and asks the user for a login if the server demands one. The login page then shows news. */
  async identify(news = undefined) {
    const { arrival, login } = this;
    this.arrival = null;
    try {
      if (arrival) return await this.useToken(await arrival, true);
      if (!login && await this.resume()) return;
      const caller = await api.get("whoami", { sync: false });
      if (login === this.login) this.caller = caller;
      this.draw();
    } catch (error) {
      if (error.temporary && !arrival) return void setTimeout(() => this.login || this.identify(news), 2000); // the header shows the error
      if (error.status !== 401 && !arrival || !await this.logIn(news ?? error.message)) fail(error);
    }
  }

  /**
   * Logs in with the token that the tab has kept, and reports whether there is one. It tries again while the server cannot
   * check the token, and forgets one that the server refuses.
   */
  async resume() {
    const kept = keptToken();
    if (!kept) return false;
    try {
      await this.useToken(kept.token, kept.own, () => keptToken()?.token === kept.token, kept.since);
    } catch (error) {
      if (keptToken()?.token !== kept.token) return true; // the user has logged in meanwhile
      if (error.status === 0 || error.status >= 500) {
        setTimeout(() => this.identify(), 3000);
        return true;
      }
      keepToken("");
      if (!await this.logIn(`You are logged out: ${error.message}`)) return false;
    }
    return true;
  }

  /** Tells users apart; "" without a login. A digest identity, which only its password would identify, is new at each login. */
  get userKey() {
    const { account, who, super: all } = this.caller;
    return this.login && (account?.accounts.join() || (all || who.includes(`sasl:${this.user}`) ? `configured:${this.user}` : this.once));
  }

  /** Reads the roles of an account again. */
  async refresh(signal) {
    if (!this.caller.account) return;
    const caller = await api.get("whoami", {}, signal), [grants, spaces] = await Promise.all([grantsOf(caller, signal), spacesOf(caller, signal)]);
    if (signal.aborted || JSON.stringify([caller, grants, spaces]) === JSON.stringify([this.caller, this.grants, this.spaces])) return;
    const whole = spaces.filter((space) => grants.some((grant) => isWithin(space.path, grant.path))), limit = caller.account?.token?.limit;
    const paths = [...whole, ...grants].map(({ path }) => path).filter((path) => !limit || limit.grants?.some((grant) => isWithin(path, grant.path)));
    Object.assign(this, { caller, grants, spaces, granted: [...new Set(paths)] });
    this.draw();
    this.rightsChanged();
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
    const { account } = this.caller;
    const proved = this.caller.who.filter((one) => !one.startsWith("ip:") && one !== "super");
    const shown = account?.accounts ?? (proved.includes(`sasl:${this.user}`) ? proved.filter((one) => !one.startsWith("digest:")) : proved);
    const mark = this.caller.super ? ` (${account ? "administrator" : "superuser"})` : account?.token?.limit ? " (limited)" : this.gain?.confirmed === false ? " (unconfirmed)" : "";
    const title = account ? `Roles: ${account.roles?.join(", ") ?? "none"}` : this.gain?.text;
    fill(this.view, button(shown.length > 0 ? shown.join(" ") + mark : "Log in", () => this.logIn(),
      { id: "login", title, class: this.gain?.confirmed === false && "warning" }),
    this.login && button("Log out", () => this.logOut()));
  }

  /** Shows the login page, unless it is open. The promise says whether the user has logged in. */
  logIn(why, user = "") {
    return this.asking ??= this.ask(why, user).finally(() => { this.asking = null; });
  }

  async ask(why, lastUser) {
    const providers = await offeredProviders();
    const dialog = new Dialog("Log in to Grove", "Log in", [why && say("why", why),
      providers.length > 0 && element("div", { class: "buttons" },
        providers.map((one) => button(`Log in with ${one.name}`, () => dialog.attempt(() => beginLogin(one))))),
      field("User", "user", { autocomplete: "username", autofocus: !lastUser, required: true, value: lastUser }),
      field("Password", "password", { type: "password", autocomplete: "current-password", autofocus: lastUser !== "" }),
      field("Or a token, from Grove or an OIDC provider", "token", { type: "password" })], { protects: false });
    dialog.element.classList.add("login"); // it hides what the last user has seen
    let tried = null; // the last attempt, which the user can accept although it has gained nothing
    dialog.form.addEventListener("input", () => {
      dialog.show("Log in");
      dialog.field("user").required = dialog.field("token").value === "";
    });
    return dialog.run(async () => {
      const [user, password, token] = ["user", "password", "token"].map((name) => dialog.field(name).value), login = api.basic(user, password);
      if (token) return this.useToken(token.trim(), false, () => dialog.element.open).catch(explainOutage);
      const repeated = tried?.login === login && dialog.result.hasChildNodes();
      if (!repeated) tried = { login, caller: await api.tryLogin(login, this.path()).catch(explainOutage) };
      const { caller } = tried, gain = gainOf(caller, user);
      if (caller.wrong_password) throw new Error("The password is wrong."); // each further request would be a failed login
      if (!dialog.element.open) return false;
      if (caller.account?.token) return this.useToken(password, false); // the password is a token
      if (caller.account?.accounts.includes(user)) return this.usePassword(user, password);
      if (!gain.confirmed && !repeated) {
        dialog.show("Continue anyway", element("p", { class: "warning" }, gain.text));
        return false;
      }
      this.become(login, caller, { user, gain });
      inform(gain.confirmed ? gain.text : "");
    });
  }

  /** Logs in to an account with a new token, which also ends with the password. If the cluster makes none, the page keeps the password. */
  async usePassword(user, password) {
    const login = api.basic(user, password);
    const made = await api.post("tokens", { user, ttl: tokenLife, bound: true, comment: "console" }, login).catch((error) => {
      if (error.status === 401 || error.status === 429) throw error;
    });
    if (made) await this.useToken(made.token, true);
    else this.become(login, await api.tryLogin(login, "/"), { user });
  }

  /** Logs in with a token, if that is still wanted when the server has answered. A logout revokes one that is the page's own. */
  async useToken(token, own, wanted = () => true, since = Date.now()) {
    if (!/^[!-~]+$/.test(token)) throw new Error("A token has only letters, digits and punctuation.");
    const login = api.bearer(token), caller = await api.tryLogin(login, "/");
    if (!wanted()) return;
    this.become(login, caller, { ownToken: own ? caller.account.token.id : "" });
    keepToken(token, own, since);
  }

  /** Runs a change that may end the password behind the page's token, and then logs in with the new password. */
  async replacingPassword(user, password, change) {
    if (!this.caller.account?.token?.bound || !this.caller.account.accounts.includes(user)) return change();
    const { login } = this;
    api.setLogin(login, () => {});
    try {
      const changed = await change();
      if (!changed.passwords?.some((one) => one.expires)) this.ownToken = ""; // it has ended
      await this.usePassword(user, password);
      return changed;
    } finally {
      if (login === this.login) this.send(login);
    }
  }

  /** Makes a login that of the page. */
  become(login, caller, more = {}) {
    keepToken("");
    this.dropToken().catch(() => {}); // otherwise it expires
    Object.assign(this, { login, caller, once: Symbol("login"), user: "", gain: null, ownToken: "", grants: [], granted: [], spaces: [] }, more);
    fail(null); // it was about the last login
    if (login) warn("");
    this.send(login);
    this.standing.reset();
    this.draw();
    this.changed();
  }

  /** Sends a login with every request until the server refuses it. Each refusal counts, so the polls would lock the user out. */
  send(login) {
    api.setLogin(login, (error) => {
      const user = this.caller.account?.token?.bound ? this.caller.account.accounts[0] : this.user, why = `You are logged out: ${error.message}`;
      this.ownToken = "";
      this.become("", anonymous);
      if (error.name === "AuthFailed") return this.logIn(why, user).then((done) => done || this.identify());
      fail(new Error(why));
      return this.identify();
    });
  }

  /** Revokes the token that the page has got for itself. */
  async dropToken() {
    const { ownToken, login } = this;
    this.ownToken = "";
    if (ownToken) await api.revoke(ownToken, login);
  }

  /** Forgets the login and all that it has shown, and ends the page's token at the server. */
  async logOut() {
    if (!this.mayLeave()) return;
    api.setLogin("");
    const pasted = this.caller.account?.token && !this.ownToken;
    const dropped = this.dropToken().then(() => "", (error) => (error.status === 401 ? "" : `the token of this page works until it expires: ${error.message}`));
    this.become("", anonymous);
    const flaw = await dropped || pasted && "the token that you have given works until it expires or is revoked.";
    if (this.login) return; // the next user was faster
    const outcome = flaw ? `You are logged out, but ${flaw}` : "You are logged out.";
    if (flaw && !pasted) warn(outcome);
    else inform(outcome);
    await this.identify(outcome);
  }
}
