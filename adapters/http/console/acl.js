// The dialogs that write an ACL: for a node that exists, and for a new child.

import * as api from "./api.js";
import { Dialog } from "./dialog.js";
import { field, join, say } from "./dom.js";
import { hidesHash, may } from "./permissions.js";

const help = () => say("quiet", "One entry on a line, such as “r sasl:grafana”. The letters are c (create), d (delete), r (read), w (write) " +
  "and a (administer). “cdrwa auth:” means you.");

/** Writes an ACL with one entry on a line. An id that a line would not keep is quoted. */
function format(acl) {
  const id = (text) => (/^["\s]|\s$|[\r\n\u2028\u2029]/.test(text) ? JSON.stringify(text) : text);
  return acl.map((entry) => `${entry.perms || "-"} ${entry.scheme}:${id(entry.id)}`).join("\n");
}

/** Reads what format writes. Its error names the line. */
function parse(text) {
  const acl = text.split("\n").flatMap((line, i) => {
    if (!line.trim()) return [];
    const [, perms, scheme, id] = /^([cdrwa]+|-)\s+([^:\s]+):(.*)$/s.exec(line.trim()) ?? [];
    if (!perms) throw new Error(`Line ${i + 1} is no entry. Write letters, a blank and who, such as “r world:anyone”.`);
    const entry = { perms: perms === "-" ? "" : perms, scheme, id: id.startsWith('"') ? JSON.parse(id) : id };
    if (hidesHash(entry)) throw new Error(`Line ${i + 1} lacks the hash of the password, which only administrators of the node can see.`);
    return [entry];
  });
  if (acl.length === 0) throw new Error("A node needs at least one entry.");
  return acl;
}

/** Lets the user change the ACL of a node. The promise says whether it was changed. */
export async function editPermissions(path, caller) {
  const { acl: before, stat } = await api.get("acl", { path, sync: true });
  const entries = field("Entries", "entries", { rows: 6, autofocus: true, value: format(before) });
  return new Dialog(`Permissions of ${path}`, "Save", [entries, help()], { wide: true }).run(async (dialog) => {
    const acl = parse(dialog.field("entries").value);
    if (!may(caller, acl, "a") && !confirm("You could not change these permissions again. Save them anyway?")) return false;
    // The version of an ACL begins at 0 again when the node is deleted and created again.
    const now = (await api.get("acl", { path, sync: true })).stat;
    if (now.czxid !== stat.czxid || now.aversion !== stat.aversion) {
      throw new Error("The node or its permissions have changed meanwhile, so nothing is saved. Open this dialog again.");
    }
    await api.put("acl", { path, acl, version: stat.aversion });
  });
}

/** Lets the user create a child, which begins with the ACL of its parent. The promise has its path, or "". */
export async function createChild(parent) {
  const { acl } = await api.get("acl", { path: parent, sync: true }), inherited = format(acl);
  let created = "";
  await new Dialog(`New child of ${parent}`, "Create", [
    field("Name", "name", { required: true, autofocus: true }), field("Data", "data", { rows: 5 }),
    field("Permissions, at first those of the parent", "entries", { rows: 3, value: inherited }), help(),
  ], { wide: true }).run(async (dialog) => {
    const [name, data, entries] = ["name", "data", "entries"].map((key) => dialog.field(key).value), path = join(parent, name);
    if (name.includes("/")) throw new Error("A name cannot contain a slash.");
    if (entries === inherited && acl.some(hidesHash)) { // only the server can copy this ACL, and a put does
      await api.transact([{ op: "check", path: parent }, { op: "check", path, absent: true }, { op: "put", path, data }]);
    } else {
      await api.post("node", { path, data, acl: parse(entries) });
    }
    created = path;
  });
  return created;
}
