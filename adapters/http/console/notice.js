// The line below the header, which tells how the last action has ended.

import { button, element, fill } from "./dom.js";

const notice = document.getElementById("notice");

function show(kind, text) {
  notice.hidden = !text;
  notice.className = kind;
  fill(notice, text, text && button("×", () => fail(null), { "aria-label": "Close this message" }));
}

/** Shows the warnings of validators about a write, until the next write or until the user closes them. */
export function showWarnings(all) {
  const place = document.getElementById("warnings");
  place.hidden = all.length === 0;
  fill(place, all.length > 0 && [element("ul", {}, all.map((one) => element("li", {}, `Accepted with a ${one}`))),
    button("×", () => showWarnings([]), { "aria-label": "Close the warnings" })]);
}

/** Shows an error, or with null nothing. */
export const fail = (error) => show("failed", error?.message);

/** Shows what an action has done. */
export const inform = (text) => show("done", text);
