// The difference of two texts, line by line. JSON is indented first, so that one changed value is one changed line.

import { count, element, say } from "./dom.js";
import { colorLine, indent } from "./json.js";

const context = 3; // unchanged lines around a change
const mostCells = 4_000_000; // of the table that finds common lines; beyond it all lines between the ends count as changed
const mostShown = 2000; // lines

/** Returns the lines of both texts, each with a sign: - only in the first, + only in the second, or a blank. */
function compare(a, b) {
  let head = 0, tail = 0;
  while (head < a.length && head < b.length && a[head] === b[head]) head++;
  while (tail < a.length - head && tail < b.length - head && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  const same = (list) => list.map((line) => [" ", line]);
  return same(a.slice(0, head)).concat(align(a.slice(head, a.length - tail), b.slice(head, b.length - tail)), same(a.slice(a.length - tail)));
}

/** Does the work of compare by the longest common subsequence. */
function align(a, b) {
  const width = b.length + 1, out = [];
  let i = 0, j = 0;
  if (a.length * b.length <= mostCells) {
    const common = new Uint16Array((a.length + 1) * width);
    for (let x = a.length - 1; x >= 0; x--) {
      for (let y = b.length - 1; y >= 0; y--) {
        const at = x * width + y;
        common[at] = a[x] === b[y] ? common[at + width + 1] + 1 : Math.max(common[at + width], common[at + 1]);
      }
    }
    while (i < a.length && j < b.length) {
      if (a[i] === b[j]) out.push([" ", a[i++], j++]);
      else if (common[(i + 1) * width + j] >= common[i * width + j + 1]) out.push(["-", a[i++]]);
      else out.push(["+", b[j++]]);
    }
  }
  return out.concat(a.slice(i).map((line) => ["-", line]), b.slice(j).map((line) => ["+", line]));
}

/** Shows how a text has changed. */
export function difference(before, after) {
  if (before === after) return say("quiet", "The data is the same.");
  const indented = [indent(before), indent(after)], json = !indented.includes(null);
  if (json && indented[0] === indented[1]) return say("quiet", "The values are the same. Only the blanks between them differ.");
  const all = compare(...(json ? indented : [before, after]).map((text) => text.split("\n")));
  const near = (at) => all.slice(Math.max(0, at - context), at + context + 1).some(([sign]) => sign !== " ");
  const shown = [];
  let skipped = 0, at = 0;
  const gap = (text) => shown.push(element("span", { class: "place" }, `⋯ ${text}\n`));
  for (; at < all.length && shown.length < mostShown; at++) {
    const [sign, line] = all[at];
    if (!near(at)) {
      skipped++;
      continue;
    }
    if (skipped > 0) gap(count(skipped, "equal line"));
    skipped = 0;
    shown.push(element("span", { class: { "+": "added", "-": "deleted" }[sign] }, sign, json ? colorLine(line) : line, "\n"));
  }
  if (skipped > 0) gap(count(skipped, "equal line"));
  if (at < all.length) gap(`${count(all.length - at, "more line")} not shown`);
  return element("pre", { class: "diff", tabindex: "0" }, shown);
}
