// Changes and removals of users, roles and spaces. The server makes them only if the entry is still as the dialog has shown it.

import { report } from "./access.js";
import * as api from "./api.js";
import { Dialog } from "./dialog.js";
import { count, element, say } from "./dom.js";
import { heldBy } from "./holders.js";

const kinds = { users: "account", roles: "role", spaces: "space" };

/** Reads an entry, what a request would delete, and its guard. @param {"change"|"remove"} verb @param {string} route @param {string} name */
export async function review(verb, route, name) {
  const answer = await api.get("review", { action: `${verb}-${kinds[route]}`, name });
  return { entry: answer[`${kinds[route]}s`][0], ...answer.effects };
}

/**
 * Saves the values that the user has changed. It refuses if another client has changed one of them too.
 * @param {api.Writer} writer @param {string} route @param {any} shown the entry in the dialog @param {(entry: any) => object} valuesOf has the keys of wanted
 * @param {object} wanted @param {object} [change] the request, if that is not the changed part of wanted
 */
export async function saveChange(writer, route, shown, valuesOf, wanted, change = undefined) {
  const { name } = shown, differs = (entry, values) => (key) => JSON.stringify(valuesOf(entry)[key]) !== JSON.stringify(values[key]);
  const keys = Object.keys(wanted).filter(differs(shown, wanted)), { entry, guard } = await review("change", route, name);
  if (entry.created !== shown.created || entry.path !== shown.path) throw new Error(`another client has removed ${name}, and added it again.`);
  if (!keys.some(differs(entry, wanted))) return report(`${name} already has these values.`);
  const clash = keys.find(differs(entry, valuesOf(shown)));
  if (clash) throw new Error(`another client has changed ${clash} to “${valuesOf(entry)[clash]}” meanwhile. Cancel, and edit ${name} again.`);
  const write = writer.change(route, { name, guard }, change ?? Object.fromEntries(keys.map((key) => [key, wanted[key]])));
  report(`Changed ${name}.`, await write);
}

/** Lists what a removal deletes, and then what it changes. @param {any} effects from review */
function losses({ accounts, tokens, logins, consumers, streams, rules, modules, roles, holders, narrowed_roles: narrowed, locks, ephemerals }) {
  const nameOf = (path) => path.split("/").pop();
  const item = (title, names) => names?.length > 0 && element("li", {}, element("strong", {}, `${title} (${names.length}): `), names.join(", "));
  return element("ul", { class: "losses" }, item("Released locks", locks), item("Deleted ephemeral nodes", ephemerals), item("Deleted service accounts", accounts),
    item("Deleted NATS consumers, with their offsets", consumers), item("Deleted NATS streams, whose consumers this member cannot list", streams),
    item("Deleted rules", rules?.map(nameOf)), item("Deleted modules", modules?.map(nameOf)), item("Deleted roles", roles),
    item("Revoked tokens", tokens?.map(({ id, account, comment }) => `${comment ? `“${comment}”` : id} of ${account}`)),
    logins && element("li", {}, `The ${count(logins, "login")} with a token will end.`),
    item("Users that lose a role", holders), item("Roles that lose their grants in it", narrowed));
}

/**
 * Asks before it removes an entry.
 * @param {string} route @param {string} name @param {string} text @param {Element} [force] a checkbox @param {string} [risk] of force
 */
export function remove(route, name, text, force = undefined, risk = "") {
  const dialog = new Dialog(`Remove ${name}?`, "Remove", [], { danger: true });
  dialog.result.after(say("", text), force ?? "");
  return dialog.review(async () => {
    const effects = await review("remove", route, name);
    const held = await heldBy(route === "users" ? [name] : effects.accounts ?? []).catch((error) => ({ error }));
    dialog.show("Remove", losses({ ...effects, ...held }), force?.control.checked && say("warning", risk),
      held.error && say("warning", `The list lacks locks and ephemeral nodes: ${held.error.message}`));
    return effects;
  }, async ({ guard }) => report(`Removed ${name}.`, await dialog.writer.remove(route, { name, guard, force: force?.control.checked })));
}
