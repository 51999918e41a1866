// The line below the header, which tells how the last action has ended.

import { button, element, fill } from "./dom.js";

const notice = document.getElementById("notice");

let failure = null; // that the notice shows
const places = new Map(); // for the notice and the warnings, the address of the page at which they belong

/** An action may lead to another place at once, such as a new node. Its message belongs there. @param {Element} message */
function bind(message) {
  places.delete(message);
  setTimeout(() => places.set(message, location.hash));
}

/** Removes the messages that belong to another place. */
export function dropMessagesOfOtherPlaces() {
  for (const [message, hash] of [...places]) if (hash !== location.hash) message === notice ? fail(null) : showWarnings([]);
}

/** Removes the error of a read that may work again. */
export const dropTemporaryError = () => failure?.temporary && !failure.unknown && fail(null);

/** Shows a warning in every view, until the user closes it. "" removes it. @param {string} text */
export function warn(text) {
  fill(document.getElementById("alert"), text, text && button("×", () => warn(""), { "aria-label": "Close this message" }));
}

function show(kind, text, error = null) {
  failure = error;
  bind(notice);
  notice.hidden = !text;
  notice.className = kind;
  fill(notice, text, text && button("×", () => fail(null), { "aria-label": "Close this message" }));
}

/** Shows the warnings of validators about a write, until the next write or until the user closes them. */
export function showWarnings(all) {
  const place = document.getElementById("warnings");
  bind(place);
  place.hidden = all.length === 0;
  fill(place, all.length > 0 && [element("ul", {}, all.map((one) => element("li", {}, `Accepted with a ${one}`))),
    button("×", () => showWarnings([]), { "aria-label": "Close the warnings" })]);
}

/** Shows an error, or with null nothing. */
export const fail = (error) => show("failed", error?.message, error);

/** Shows what an action has done. */
export const inform = (text) => show("done", text);
