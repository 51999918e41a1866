// What the caller may do, as far as the page can tell. It only decides what the page shows: the server checks each change.

import * as api from "./api.js";
import { join } from "./dom.js";

/** Reports whether the server has left the hash of a password out of an entry, as it does for all but administrators. */
export const hidesHash = (entry) => entry.scheme === "digest" && entry.id.endsWith(":x");

/** Reports whether an entry of an ACL may mean one of the identities, such as digest:alice. */
function fits(entry, who) {
  if (entry.scheme === "world") return true;
  if (hidesHash(entry) && entry.perms.includes("a")) return false; // with this password the caller would see the hash
  return who.some((one) => {
    const scheme = one.slice(0, one.indexOf(":")), id = one.slice(one.indexOf(":") + 1);
    if (entry.scheme === "auth") return scheme !== "ip";
    if (scheme !== entry.scheme) return false;
    return scheme === "digest" ? entry.id.split(":")[0] === id : entry.id === id || scheme === "ip";
  });
}

/** Reports whether the caller has a permission (c, d, r, w or a). Without an ACL that can be read, the server decides. */
export function may(caller, acl, permission) {
  if (caller.super || !acl) return true;
  return acl.some((entry) => entry.perms.includes(permission) && fits(entry, caller.who));
}

/**
 * Returns which of the letters c, d, w and a the roles and the token of an account leave it at a node, together with the ACLs.
 * It returns null for other callers, for which may tells that. Where the server gives no answer, the letter is included.
 */
export async function askPermissions(caller, path) {
  if (!caller.account || caller.super) return null;
  const questions = [["c", "create", join(path, "new")], ["d", "delete", path], ["w", "write", path], ["a", "admin", path]];
  const letters = questions.map(([letter, operation, at]) => api.get("can", { operation, path: at }).then(({ allowed }) => (allowed ? letter : ""), () => letter));
  return (await Promise.all(letters)).join("");
}
