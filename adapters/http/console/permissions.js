// What the caller may do, as far as the page can tell. It only decides which buttons there are: the server checks each change.

/** Reports whether an identity such as digest:alice is meant by an entry of an ACL. */
function fits(entry, who) {
  if (entry.scheme === "world") return true;
  return who.some((one) => {
    const scheme = one.slice(0, one.indexOf(":")), id = one.slice(one.indexOf(":") + 1);
    if (scheme !== entry.scheme) return false;
    return scheme === "digest" ? entry.id.split(":")[0] === id : entry.id === id || scheme === "ip";
  });
}

/** Reports whether the caller has a permission (c, d, r, w or a). Without an ACL that can be read, the server decides. */
export function may(caller, acl, permission) {
  if (caller.super || !acl) return true;
  return acl.some((entry) => entry.perms.includes(permission) && fits(entry, caller.who));
}
