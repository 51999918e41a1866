// The line below the header, which tells how the last action has ended.

import { button, fill } from "./dom.js";

const notice = document.getElementById("notice");

let warnings = ""; // of rules, about the action that is running

function show(kind, text) {
  if (warnings && kind === "done") [kind, text] = ["warned", `${text} ${warnings}`.trim()];
  warnings = "";
  notice.hidden = !text;
  notice.className = kind;
  fill(notice, text, text && button("×", () => fail(null), { "aria-label": "Close this message" }));
}

/** Shows an error, or with null nothing. */
export const fail = (error) => show("failed", error?.message);

/** Shows what an action has done. */
export const inform = (text) => show("done", text);

/** Shows the warnings of rules about a write, if there are some. The next call of inform repeats them. */
export function warn(list) {
  const text = (list ?? []).filter((w) => w.validator).map((w) => `Warning from ${w.validator}: ${w.reason}`).join(" · ");
  if (text) show("warned", text);
  warnings = text;
}
