// The view of the accounts: their roles, linked identities and passwords.

import { choose, lines, Listing, loginAgain, manages, ownsSecrets, parseDuration, passwordAgain, report, without } from "./access.js";
import * as api from "./api.js";
import { Dialog } from "./dialog.js";
import { ago, ahead, badge, checkbox, element, field, say } from "./dom.js";
import { remove, review, saveChange } from "./guarded.js";
import { addToken } from "./tokens.js";

const users = new Listing("users");

const newPassword = (label, properties) => field(label, "password", { type: "password", autocomplete: "new-password", ...properties });
const saslBox = (checked) => checkbox("It also works with SASL DIGEST-MD5, which needs a fast hash", "sasl", checked);
const chooseRoles = (offers, first) => choose("Roles", "roles", ({ name }) => offers(name), first);
const isOfKeys = (name) => name.includes("/"); // etcd's users have only etcd's roles
const identitiesField = (value) => field("Linked identities, one per line: x509:SUBJECT or sasl:PRINCIPAL", "identities", { rows: 2, value });
const identitiesOf = (user) => (user.identities ?? []).map(({ scheme, id }) => `${scheme}:${id}`);

function parseIdentity(text) {
  const [, scheme, id] = /^(x509|sasl):(.+)$/.exec(text) ?? [];
  if (!id) throw new Error(`“${text}” is not x509:SUBJECT or sasl:PRINCIPAL.`);
  return { scheme, id };
}

async function addUser() {
  const roles = await chooseRoles((role) => !isOfKeys(role));
  return new Dialog("New user", "Add", [field("Name", "name", { required: true, autofocus: true }), newPassword("Password; empty for none"), saslBox(false),
    roles.view, identitiesField("")]).run(async (dialog) => {
    const [name, password, identities] = ["name", "password", "identities"].map((key) => dialog.field(key).value);
    report(`Added ${name}.`, await dialog.writer.post("users",
      { name, password: password || undefined, sasl: dialog.field("sasl").checked, roles: [...roles.chosen], identities: lines(identities).map(parseIdentity) }));
  });
}

async function addService(caller) {
  const roles = await chooseRoles((role) => role.includes(".") && !isOfKeys(role) && manages(caller, role));
  return new Dialog("New service account", "Add", [field("Name", "name", { required: true, autofocus: true, placeholder: "SPACE.NAME" }),
    newPassword("Password; empty for none"), roles.view]).run(async (dialog) => {
    const [name, password] = ["name", "password"].map((key) => dialog.field(key).value);
    report(`Added ${name}.`, await dialog.writer.post("users", { name, service: true, password: password || undefined, roles: [...roles.chosen] }));
  });
}

/** Sends only the differences, so that the changes of others stay. It asks before the caller gives up a role that manages others. */
async function editUser(name, caller) {
  const valuesOf = (one) => ({ roles: (one.roles ?? []).filter((role) => manages(caller, role)).sort(), identities: identitiesOf(one).sort() });
  const user = await api.get("users", { name }), { roles: had, identities: linked } = valuesOf(user);
  const list = await chooseRoles((role) => manages(caller, role) && isOfKeys(role) === isOfKeys(name) && role.startsWith(user.space ? `${user.space}.` : ""), had);
  return new Dialog(`Edit ${name}`, "Save", [list.view, caller.super && identitiesField(linked.join("\n"))]).run(async (dialog) => {
    const roles = [...list.chosen].sort(), links = caller.super ? lines(dialog.field("identities").value).sort() : linked;
    const own = without(had, roles).filter((role) => caller.account?.accounts.includes(name) && /^admin$|\.owner$/.test(role)).join(" and ");
    const question = own && say("warning", `You give up your own role ${own}, and may not be able to get it back yourself.`);
    if (question && dialog.result.textContent !== question.textContent) {
      dialog.show("Give it up", question);
      dialog.form.addEventListener("input", () => dialog.show("Save"), { once: true });
      return false;
    }
    await saveChange(dialog.writer, "users", user, valuesOf, { roles, identities: links }, {
      roles: without(roles, had), remove_roles: without(had, roles),
      identities: without(links, linked).map(parseIdentity), remove_identities: without(linked, links).map(parseIdentity),
    });
  });
}

/** Lets an owner give roles to a user that its list lacks. */
async function giveRoles(caller) {
  const roles = await chooseRoles((role) => manages(caller, role));
  return new Dialog("Give roles", "Give", [field("User", "name", { required: true, autofocus: true }), roles.view]).run(async (dialog) => {
    const name = dialog.field("name").value;
    if (roles.chosen.size === 0) throw new Error("choose at least one role.");
    report(`Changed ${name}.`, await dialog.writer.change("users", { name }, { roles: [...roles.chosen] }));
  });
}

/** Changes the passwords that a review has shown. A change of the caller's own passwords can end the page's login. */
function savePasswords({ entry: { name }, guard }, change, dialog, caller) {
  return dialog.writer.change("users", { name, guard }, change, loginAgain(dialog, caller));
}

async function changePassword(name, account) {
  const { caller } = account, seen = await review("change", "users", name), user = seen.entry;
  return new Dialog(`Password of ${name}`, "Change", [!user.space && passwordAgain(caller), newPassword("New password", { required: true }),
    field("The new one again", "again", { type: "password", autocomplete: "new-password", required: true }), saslBox(user.passwords?.[0].sasl),
    user.passwords && [field("Keep the old one for", "keep", { placeholder: "such as 1h" }),
      say("quiet", "Without a time the old password expires now, with its connections and the tokens that it has created.")]]).run(async (dialog) => {
    const password = dialog.field("password").value, keep = dialog.field("keep")?.value;
    if (password !== dialog.field("again").value) throw new Error("The two new passwords differ.");
    const change = { password, sasl: dialog.field("sasl").checked, keep_old: keep ? parseDuration(keep) : undefined };
    report(`Changed the password of ${name}.`,
      await account.replacingPassword(name, password, () => savePasswords(seen, change, dialog, caller)));
  });
}

async function endOldPassword(name, space, caller) {
  const seen = await review("change", "users", name);
  return new Dialog(`End the old password of ${name}?`, "End it", [say("", "Its connections and the tokens that it has created end too."),
    !space && passwordAgain(caller)], { danger: true })
    .run(async (dialog) => report("Ended the old password.", await savePasswords(seen, { drop_old: true }, dialog, caller)));
}

const removeUser = (name) => remove("users", name, "Its passwords, sessions and leases end at once, and with them its locks and ephemeral nodes.");

function passwords({ created, passwords: all }) {
  if (!created) return "–"; // an owner does not see them
  return !all ? "none" : element("ul", {}, all.map((one) => element("li", {},
    one.expires ? [badge("warning", "old"), " expires ", ahead(one.expires)] : ["set ", ago(one.created)], one.sasl && [" ", badge("quiet", "SASL")])));
}

function actions({ name, space, passwords: all = [] }, account) {
  const { caller } = account, service = Boolean(space) && manages(caller, name), secrets = space ? service : ownsSecrets(caller, name);
  return element("span", { class: "buttons" }, manages(caller) && users.action("Edit", name, () => editUser(name, account.caller)),
    secrets && users.action("Password", name, () => changePassword(name, account)),
    secrets && all.some((one) => one.expires) && users.action("End the old password", name, () => endOldPassword(name, space, account.caller)),
    service && users.action("New token", name, () => addToken(account.caller, name)),
    (caller.super || service) && users.action("Remove", name, () => removeUser(name), "small danger"));
}

export const usersView = {
  polls: [users.poll],
  draw: (caller, account) => users.show(caller, "An account works with every protocol. ACLs name it as sasl:NAME. The owner of a space sees who has its roles.",
    manages(caller) && element("span", { class: "buttons" }, users.action("New service account", "", () => addService(account.caller)),
      caller.super ? users.action("New user", "", addUser, "primary") : users.action("Give roles", "", () => giveRoles(account.caller), "primary")),
    ["name", "roles", "linked identities", "password", ""], (user) => [
      user.name, (user.roles ?? []).map((role) => [badge(role === "admin" ? "warning" : "good", role), " "]),
      element("ul", {}, identitiesOf(user).map((one) => element("li", {}, element("code", {}, one)))), passwords(user), actions(user, account)]),
};
