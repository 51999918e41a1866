// The dialogs that write an ACL: for a node that exists, for a new child, and for a node that was deleted.

import * as api from "./api.js";
import { readIfExists } from "./data.js";
import { Dialog } from "./dialog.js";
import { cleanPath, field, isWithin, join, parentOf, say } from "./dom.js";
import { hidesHash, may } from "./permissions.js";

const help = () => say("quiet", "Entries are written as for “grove setacl”, such as “sasl:grafana:r”, on lines or between commas. The letters are " +
  "c (create), d (delete), r (read), w (write) and a (administer). “auth::cdrwa” means you.");

const hashSizes = [16, 20, 28, 32, 48, 64]; // in bytes, of the algorithms that a cluster can have

/** Writes an ACL with one entry on a line. An id that parse would not read back is quoted. */
function format(acl) {
  const id = (text) => (/^"|:[cdrwa]*\s*,|[\r\n\u2028\u2029]/.test(text) ? JSON.stringify(text) : text);
  return acl.map((entry) => `${entry.scheme}:${id(entry.id)}:${entry.perms}`).join("\n");
}

/** Reports whether the id of a digest is a user and a hash. The server would also store a password, which then fits nobody. */
function hasHash(id) {
  const [, hash] = /^[^:]*:((?:[A-Za-z0-9+/]{4})+(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?)$/.exec(id) ?? [];
  return hash !== undefined && hashSizes.includes(atob(hash).length);
}

/** Reads the entries of one line. An id can contain commas and colons, as in x509:CN=alice,O=org:r. */
function parseLine(line, number) {
  const entries = [];
  for (let rest = line.trim(); rest;) {
    const [all, scheme, id, perms] = /^([^:\s]+):("(?:[^"\\]|\\.)*"|.*?):([cdrwa]*)\s*(?:,\s*|$)/s.exec(rest) ?? [];
    if (!all) throw new Error(`Line ${number} is no entry. Write SCHEME:ID:PERMISSIONS, such as “world:anyone:r”.`);
    entries.push({ perms, scheme, id: /^".*"$/s.test(id) ? JSON.parse(id) : id });
    rest = rest.slice(all.length);
  }
  return entries;
}

/** Reads what format writes. Its error names the line. An identity that the ACL before has is accepted as it is. */
function parse(text, before) {
  const acl = text.split("\n").flatMap((line, i) => parseLine(line, i + 1).map((entry) => {
    if (hidesHash(entry)) throw new Error(`Line ${i + 1} lacks the hash of the password, which only administrators of the node can see.`);
    if (entry.scheme === "digest" && !hasHash(entry.id) && !before.some((old) => old.scheme === "digest" && old.id === entry.id)) {
      throw new Error(`Line ${i + 1} needs digest:USER:HASH:PERMISSIONS. A password in place of its hash would be stored as it is, and lock the user out. ` +
        "Log in as that user and write “auth::cdrwa”, for which the server computes the hash.");
    }
    return entry;
  }));
  if (acl.length === 0) throw new Error("A node needs at least one entry.");
  return acl;
}

/** Lets the user change the ACL of a node. The promise says whether it was changed. */
export async function editPermissions(path, caller) {
  const { acl: before, stat } = await api.get("acl", { path, sync: true });
  const entries = field("Entries", "entries", { rows: 6, autofocus: true, value: format(before) });
  return new Dialog(`Permissions of ${path}`, "Save", [entries, help()], { wide: true }).run(async (dialog) => {
    const acl = parse(dialog.field("entries").value, before);
    if (!may(caller, acl, "a") && !confirm("You could not change these permissions again. Save them anyway?")) return false;
    // The version of an ACL begins at 0 again when the node is deleted and created again.
    const now = (await api.get("acl", { path, sync: true })).stat;
    if (now.czxid !== stat.czxid || now.aversion !== stat.aversion) {
      throw new Error("the node or its permissions have changed meanwhile. Open this dialog again.");
    }
    await dialog.writer.put("acl", { path, acl, version: stat.aversion });
  });
}

/** Creates a node with its missing parents. @param {string} path @param {string} data @param {object[]} [acl] @param {object[]} checks */
async function create(writer, path, data, acl, checks = []) {
  if (await readIfExists(path).catch(() => null)) throw new Error(`${path} exists.`);
  await writer.transact([...checks, { op: "check", path, absent: true }, { op: "put", path, data, acl }]);
}

/** Lets the user create a node below a parent, which begins with the ACL of its parent. The promise has its path, or "". */
export async function createChild(parent, suggested = "") {
  const { acl } = await api.get("acl", { path: parent }).catch((error) => (error.name === "NoAuth" ? { acl: [] } : Promise.reject(error)));
  const inherited = format(acl);
  let created = "";
  await new Dialog(`New child of ${parent}`, "Create", [
    field("Name, or a path such as prod/db", "name", { required: true, autofocus: true, value: suggested }), field("Data", "data", { rows: 5 }),
    field("Permissions, at first those of the parent", "entries", { rows: 3, value: inherited }), help(),
  ], { wide: true }).run(async (dialog) => {
    const [name, data, entries] = ["name", "data", "entries"].map((key) => dialog.field(key).value);
    const path = cleanPath(name.startsWith("/") ? name : join(parent, name));
    if (!isWithin(path, parent)) throw new Error(`${path} is not below ${parent}. Leave out the first slash to create ${cleanPath(join(parent, name))}.`);
    // Only the server can copy an ACL that it hides in part or in whole, or knows the nearest parent of a longer path. A put does both.
    const inherits = entries === inherited && (acl.length === 0 || acl.some(hidesHash) || parentOf(path) !== parent), own = inherits ? undefined : parse(entries, acl);
    await create(dialog.writer, path, data, own, acl.length > 0 ? [{ op: "check", path: parent }] : []);
    created = path;
  });
  return created;
}

/** Lets the user create a deleted node again with some data, at first with its last ACL. The promise says whether it is created. */
export function createAgain(path, data, last, message) {
  const dialog = new Dialog(`Create ${path} again`, "Create", [
    field("Permissions, at first its last ones. Missing parents get them too", "entries", { rows: 3, value: format(last), autofocus: true }), help(),
  ], { wide: true });
  dialog.field("reason").value = message;
  return dialog.run(() => create(dialog.writer, path, data, parse(dialog.field("entries").value, last)));
}
