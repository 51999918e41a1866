// The view of the tokens. The page shows a new one once, and does not keep it.

import { allowanceHelp, Listing, loginAgain, ownsSecrets, parseAllowance, parseDuration, passwordAgain, report, showAllowance } from "./access.js";
import { ask, Dialog } from "./dialog.js";
import { ago, ahead, badge, button, element, field, say } from "./dom.js";

const tokens = new Listing("tokens", true);

/** Creates a token for a service account, or without that name for the caller. */
export async function addToken(caller, service) {
  const own = service ?? (caller.account?.token?.external ? "" : caller.account?.accounts[0] ?? "");
  let made = null;
  await new Dialog("New token", "Create", [caller.super && field("User", "user", { required: true, value: own }),
    field("Comment", "comment", { autofocus: true }), field("Expires after", "ttl", { required: true, value: "30d" }),
    field("Allows only; empty for all that the user may do", "limit", { rows: 3 }), allowanceHelp(true),
    !service && passwordAgain(caller)]).run(async (dialog) => {
    const [user = own, comment, ttl, limit] = ["user", "comment", "ttl", "limit"].map((key) => dialog.field(key)?.value);
    made = await dialog.writer.post("tokens", { user, comment, ttl: parseDuration(ttl), limit: limit.trim() ? parseAllowance(limit) : undefined }, loginAgain(dialog, caller));
  });
  if (made) await showOnce(made);
}

function showOnce({ token, account }) {
  const copy = () => dialog.attempt(async () => {
    await navigator.clipboard.writeText(token);
    dialog.show("Done", say("good", "The token is in the clipboard."));
  });
  const dialog = new Dialog(`The new token of ${account}`, "Done", [say("", "Copy it now. The cluster keeps only its hash, and cannot show it again."),
    element("pre", { class: "secret" }, token), navigator.clipboard && button("Copy the token", copy)], { wide: true, writes: false });
  dialog.primary.previousSibling.remove(); // there is nothing to cancel
  return dialog.run();
}

const revokeToken = ({ id, account, comment }) => ask(`Revoke a token of ${account}?`, "Revoke",
  `The token ${id}${comment ? ` (“${comment}”)` : ""} stops working at once, and its connections close.`,
  async ({ writer }) => report(`Revoked the token ${id} of ${account}.`, await writer.remove("tokens", { id })));

function row(token, caller) {
  const marks = [token.id === caller.account?.token?.id && badge("good", "this page"), token.external && badge("quiet", "SSO")];
  const roles = token.external ? `the roles: ${token.roles?.join(", ") ?? "none"}` : "all that the user may do";
  return [[element("code", {}, token.id), marks.map((mark) => mark && [" ", mark])], token.account, token.comment, token.limit ? showAllowance(token.limit) : roles,
    ago(token.created), ahead(token.expires),
    token.revoked ? badge("error", "revoked") : tokens.action("Revoke", token.id, () => revokeToken(token), "small danger")];
}

export const tokensView = {
  polls: [tokens.poll],
  draw: (caller, account) => tokens.show(caller, "A token logs in as its user until it expires or is revoked. " +
    "Tokens that you create for yourself end with your password. An SSO token is listed after its first use.",
    ownsSecrets(caller, caller.account?.accounts[0]) && tokens.action("New token", "", () => addToken(account.caller), "primary"),
    ["id", "user", "comment", "allows", "created", "expires", ""], (token) => row(token, caller), (a, b) => b.created - a.created),
};
