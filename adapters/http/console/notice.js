// The line below the header, which tells how the last action has ended.

import { button, fill } from "./dom.js";

const notice = document.getElementById("notice");

function show(kind, text) {
  notice.hidden = !text;
  notice.className = kind;
  fill(notice, text, text && button("×", () => fail(null), { "aria-label": "Close this message" }));
}

/** Shows an error, or with null nothing. */
export const fail = (error) => show("failed", error?.message);

/** Shows what an action has done. */
export const inform = (text) => show("done", text);
