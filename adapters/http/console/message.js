// The message that says why a change is made: the field for it, and how lists show it.

import { Writer } from "./api.js";
import { badge, element, field, zxidText } from "./dom.js";

/** Returns the field for a message, and a Writer that sends it. Typing there leaves a preview as it is. */
export function messageField() {
  const keep = (event) => event.stopPropagation();
  const view = field("Message: why you make this change (optional)", "reason", { input: keep, change: keep });
  return { view, writer: new Writer(view.control) };
}

/** Shows the message of a change or a transaction, and whether an import, a copy or a revert has made it. */
export function noteOf({ message, marker, reverts, back_to: backTo }) {
  const origin = backTo ? `revert to ${zxidText(backTo)}` : reverts ? `reverts ${zxidText(reverts)}` : marker;
  return [origin && badge("quiet", origin), origin && message && " ", message && element("bdi", { class: "message" }, message)];
}
