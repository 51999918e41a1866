// What the views of users, roles, tokens and spaces share.

import * as api from "./api.js";
import { badge, button, element, field, nodeLink, say } from "./dom.js";
import { fail, inform } from "./notice.js";
import { Poll } from "./poll.js";
import { listTable } from "./table.js";

export const accessViews = new Map(Object.entries({ users: "Users", roles: "Roles", tokens: "Tokens", spaces: "Spaces", can: "Check access" }));
export const allRights = ["backup", "members", "rules", "sessions"];

/** Makes the links to these views. */
export function pages(shown) {
  return element("nav", { class: "pages", "aria-label": "Access" },
    [...accessViews].map(([name, label]) => element("a", { href: `#${name}`, "aria-current": name === shown ? "page" : "false" }, label)));
}

/** Returns the query for the names from a text on. The parameter after leaves out its own value. */
function from(text) {
  const letters = [...text], last = letters.pop();
  return last ? { after: letters.join("") + String.fromCodePoint(last.codePointAt(0) - 1) + "\u{10ffff}" } : {};
}

/** The entries of one route, and a field that narrows them if they are too many to read. */
export class Listing {
  /** With byUser the field selects the entries of a user, and otherwise names by their beginning. */
  constructor(route, byUser = false) {
    Object.assign(this, { route, byUser, filter: "" });
    this.poll = new Poll((signal) => this.read(this.filter, signal), 3);
  }

  async read(filter, signal) {
    const query = this.byUser ? { user: filter || undefined } : from(filter);
    const page = await api.getAll(this.route, query, signal).catch((error) => {
      if (error.name !== "NoNode") throw error;
      return { entries: [] }; // there is no such user
    });
    const all = page.entries, entries = this.byUser ? all : all.filter((entry) => entry.name.startsWith(filter));
    return { entries, more: page.more && entries.length === all.length };
  }

  /** Makes a button that runs a dialog, and then reads the list again. run must not rely on more of its row than subject. */
  action(label, subject, run, kind = "small") {
    return button(label, () => run().then(() => this.poll.expire(), fail), { class: kind, "data-of": subject });
  }

  /** Returns the whole view. row makes the cells of an entry, and order sorts the entries. */
  show(caller, about, buttons, heads, row, order = () => 0) {
    if (this.who !== String(caller.who)) Object.assign(this, { who: String(caller.who), filter: "" });
    const input = (event) => {
      this.filter = event.target.value.trim();
      this.poll.expire();
    };
    const known = caller.super || caller.account, narrows = this.poll.value?.more || this.filter !== "";
    return [pages(this.route),
      element("div", { class: "title" }, element("h1", {}, accessViews.get(this.route)), element("span", { class: "buttons" }, buttons)), say("quiet", about),
      element("div", { class: "filter", "data-of": this.route },
        narrows && field(this.byUser ? "User" : "Name begins with", "narrow", { type: "search", value: this.filter, input })),
      element("section", {}, !known ? say("", "Log in to an account, or as a superuser.") : this.poll.show(({ entries, more }) => [
        more && say("warning", `The list ends after ${entries.length} entries. The field above finds the others.`),
        entries.length > 0 ? listTable(this.route, heads, entries.toSorted(order), row) : say("quiet", "There are none that you may see.")]))];
  }
}

let choices = 0; // so that each list to choose from starts without a filter

/**
 * Reads a list, and returns checkboxes for its entries, with the set of the chosen names.
 * @param {string} head @param {string} route @param {(entry: any) => boolean} offers @param {string[]} first the chosen names
 */
export async function choose(head, route, offers, first = []) {
  const { entries, more } = await api.getAll(route), chosen = new Set(first);
  const change = ({ target }) => target.type === "checkbox" && chosen[target.checked ? "add" : "delete"](target.value);
  const row = (value) => [element("label", { class: "check" }, element("input", { type: "checkbox", name: route, value, checked: chosen.has(value) }), value)];
  const names = [...new Set([...first, ...entries.filter(offers).map(({ name }) => name)])];
  return { chosen, view: element("div", { class: "choice", role: "group", "aria-label": head, change }, listTable(`choice-${++choices}`, [head], names, row),
    more && say("warning", `The list ends after ${entries.length} entries. “grove user grant” gives every role to every user.`)) };
}

/** Says what a change has done, with the warning of the server. */
export const report = (text, { warning } = {}) => inform(warning ? `${text} Note: ${warning}` : text);

/** Reports whether the caller manages a role. Without a role it reports whether the caller manages any. */
export function manages(caller, role) {
  return caller.super || (caller.account?.owns ?? []).some((space) => role === undefined || role.startsWith(`${space}.`));
}

/** Reports whether the caller manages the password and the tokens of an account. */
export function ownsSecrets(caller, user) {
  const { accounts = [], token } = caller.account ?? {};
  return caller.super || accounts.includes(user) && !token?.external && !token?.limit;
}

/** Makes the field for the caller's password, if a change of a user's secrets needs it. A token may not make that change. */
export function passwordAgain(caller) {
  const token = caller.account?.token;
  return token && (!caller.super || token.bound) &&
    field("Your current password", "current", { type: "password", autocomplete: "current-password", required: true });
}

/** Returns the login with the password in that field, or undefined for the login of the page. */
export function loginAgain(dialog, caller) {
  return dialog.field("current") ? api.basic(caller.account.token.account, dialog.field("current").value) : undefined;
}

export const lines = (text) => text.split("\n").map((line) => line.trim()).filter(Boolean);
export const without = (all, others) => all.filter((one) => !others.includes(one));

/** Reads lines that each have PATH:PERMISSIONS, or a right of operators. */
export function parseAllowance(text) {
  const allowance = { grants: [], rights: [] };
  for (const line of lines(text)) {
    const [, path, perms] = /^(\/.*):([cdrwa]+)$/.exec(line) ?? [];
    if (path) allowance.grants.push({ path, perms });
    else if (allRights.includes(line)) allowance.rights.push(line);
    else throw new Error(`“${line}” is not PATH:PERMISSIONS, such as “/app:rw”, and none of ${allRights.join(", ")}.`);
  }
  return allowance;
}

export const allowanceHelp = (withRights) => say("quiet", "One per line: PATH:PERMISSIONS, such as “/shop/web:rw”, for a node and all below it. The letters are " +
  "c (create), d (delete), r (read), w (write) and a (administer).", withRights && ` Or a permission for operators: ${allRights.join(", ")}.`);

/** Shows the grants and rights of a role, or of the limit of a token. */
export function showAllowance({ grants = [], rights = [], ranges = [] }) {
  const keys = (start, end) => !end ? `key ${start}` : `keys from ${start}${end === "%00" ? "" : ` up to ${end}`}`;
  return grants.length + rights.length + ranges.length === 0 ? "nothing" : element("ul", {},
    grants.map(({ path, perms }) => element("li", {}, nodeLink(path), " ", element("code", {}, perms))),
    ranges.map(({ start, end, perms }) => element("li", {}, keys(start, end), " ", element("code", {}, perms))),
    rights.length > 0 && element("li", {}, rights.map((right) => [badge("warning", right), " "])));
}

/** Reads a number with a unit. units has the factor of each. */
function parseAmount(text, units, example) {
  const [, amount, unit] = /^(\d+(?:\.\d+)?) *([a-zA-Z]*)$/.exec(text.trim()) ?? [];
  if (!Object.hasOwn(units, unit)) throw new Error(`“${text}” is not ${example}.`);
  return Math.round(amount * units[unit]);
}

/** Reads the lifetime of a token or of an old password. @param {string} text */
export function parseDuration(text) {
  const time = parseAmount(text, { s: 1000, m: 60_000, min: 60_000, h: 3600_000, d: 86400_000 }, "a time such as 90s, 15m, 12h or 30d");
  if (time < 1000 || time > 3650 * 86400_000) throw new Error(`“${text}” is not a time from 1s to 3650d.`);
  return time;
}

export const parseSize = (text) => parseAmount(text, { "": 1, B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 }, "a size such as 4096, 512KiB, 10MiB or 1GiB");
