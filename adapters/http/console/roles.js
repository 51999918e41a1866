// The view of the roles, and of what each grants.

import { allowanceHelp, Listing, manages, parseAllowance, report, showAllowance, without } from "./access.js";
import * as api from "./api.js";
import { Dialog } from "./dialog.js";
import { badge, element, field } from "./dom.js";
import { remove, saveChange } from "./guarded.js";

const roles = new Listing("roles");

const isBuiltIn = (name) => name === "admin" || name.endsWith(".owner") && !name.includes("/");
const grantsField = (caller, value) => [field("Grants", "grants", { rows: 5, value }), allowanceHelp(caller.super)];

function addRole(caller) {
  const name = field("Name; SPACE.NAME for a role of a space", "name", { required: true, autofocus: true, value: caller.super ? "" : `${caller.account.owns[0]}.` });
  return new Dialog("New role", "Add", [name, grantsField(caller, "")]).run(async (dialog) => {
    const role = { name: dialog.field("name").value, ...parseAllowance(dialog.field("grants").value) };
    report(`Added ${role.name}.`, await dialog.writer.post("roles", role));
  });
}

/** Returns one grant for each path, and each right, so that two spellings of a role compare as equal. */
function valuesOf({ grants = [], rights = [] }) {
  const joined = [...Map.groupBy(grants, (one) => one.path)].map(([path, same]) => `${path}:${[...new Set(same.flatMap((one) => [...one.perms]))].sort().join("")}`);
  return { grants: [...new Set([...joined, ...rights])].sort() };
}

/** Sends only the differences, so that the changes of others stay. */
async function editRole(name, caller) {
  const role = await api.get("roles", { name }), { grants = [], rights = [] } = role;
  const text = [...grants.map(({ path, perms }) => `${path}:${perms}`), ...rights].join("\n");
  return new Dialog(`Edit ${name}`, "Save", grantsField(caller, text)).run(async (dialog) => {
    const next = parseAllowance(dialog.field("grants").value);
    const lettersAt = (all, path) => all.map((one) => (one.path === path ? one.perms : "")).join("");
    const changed = next.grants.filter(({ path }) => lettersAt(next.grants, path) !== lettersAt(grants, path)); // the server joins them
    const removed = grants.filter((old) => !next.grants.some((one) => one.path === old.path)).map(({ path }) => ({ path, perms: "" }));
    const change = { grants: [...changed, ...removed], rights: without(next.rights, rights), remove_rights: without(rights, next.rights) };
    await saveChange(dialog.writer, "roles", role, valuesOf, valuesOf(next), change);
  });
}

const removeRole = (name) => remove("roles", name, "Its users lose what it grants at once.");

function actions(name, account) {
  if (isBuiltIn(name)) return badge("quiet", "built in");
  return manages(account.caller, name) && element("span", { class: "buttons" },
    !name.includes("/") && roles.action("Edit", name, () => editRole(name, account.caller)), // etcd's clients edit their roles
    roles.action("Remove", name, () => removeRole(name), "small danger"));
}

export const rolesView = {
  polls: [roles.poll],
  draw: (caller, account) => roles.show(caller, "Inside a space, a role and the node's ACL must both allow a request. Outside spaces, ACLs alone decide.",
    manages(caller) && roles.action("New role", "", () => addRole(account.caller), "primary"),
    ["name", "grants", ""], (role) => [role.name, showAllowance(role), actions(role.name, account)]),
};
