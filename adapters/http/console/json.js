// JSON as text. These functions move only the blanks between the values, so long numbers, escapes and repeated keys stay.

import { element } from "./dom.js";

const deepest = 100; // levels that are indented
export const mostColored = 200_000; // characters

const token = /"[^"\\]*(?:\\.[^"\\]*)*"?|[{}[\],:]|[^\s{}[\],:"]+/g;
const opens = (part) => part === "{" || part === "[";
const closes = (part) => part === "}" || part === "]";

/** Returns why a text is not JSON, or "". */
export function syntaxError(text) {
  try {
    JSON.parse(text.replace(/^\ufeff/, ""));
    return "";
  } catch (error) {
    return error.message;
  }
}

/** Reports whether a text is an object or a list in JSON. */
export function isDocument(text) {
  return /^\s*[{[]/.test(text) && !syntaxError(text);
}

/** Puts each value on a line of its own. The result is null if the text is no document, or is nested too deeply. */
export function indent(text) {
  if (!isDocument(text)) return null;
  const parts = text.match(token);
  let out = "", depth = 0;
  const line = () => "\n" + "  ".repeat(depth);
  for (const [i, part] of parts.entries()) {
    if (closes(part)) depth--;
    if (closes(part) && !opens(parts[i - 1])) out += line();
    out += part === ":" ? ": " : part;
    if (opens(part) && ++depth > deepest) return null;
    if (opens(part) && !closes(parts[i + 1]) || part === ",") out += line();
  }
  return out;
}

/** Returns a function that puts a document on one line with the blanks of an example, or null if the example has another layout. */
export function oneLineLike(example) {
  if (!isDocument(example)) return null;
  const before = example.slice(0, example.length - example.trimStart().length), after = example.slice(example.trimEnd().length);
  const layouts = [[",", ":"], [", ", ": "], [",", ": "]].map(([comma, colon]) => (text) =>
    before + text.match(token).map((part) => (part === "," ? comma : part === ":" ? colon : part)).join("") + after);
  return layouts.find((layout) => layout(example) === example) ?? null;
}

/** Returns the value of a key of an object as text, or "" if there is none. */
export function member(text, key) {
  const parts = text.match(token) ?? [];
  let depth = 0, from = -1;
  for (const [i, part] of parts.entries()) {
    if (depth === 1 && from >= 0 && (part === "," || part === "}")) return parts.slice(from, i).join("");
    if (depth === 1 && part === ":" && JSON.parse(parts[i - 1]) === key) from = i + 1;
    depth += opens(part) - closes(part);
  }
  return "";
}

/** Colours one line of JSON, which may be incomplete. */
export function colorLine(line) {
  const out = [];
  let end = 0;
  for (const { 0: part, index } of line.matchAll(token)) {
    const kind = part[0] === '"' ? (line[index + part.length] === ":" ? "key" : "string")
      : /^-?\d/.test(part) ? "number" : /^(true|false|null)$/.test(part) ? "word" : "";
    if (!kind) continue;
    out.push(line.slice(end, index), element("span", { class: kind }, part));
    end = index + part.length;
  }
  return [...out, line.slice(end)];
}

/** Makes the numbered lines of a text, in colours if it is JSON. A very long text stays plain. */
export function lines(text, json) {
  const all = text.split("\n");
  if (text.length > mostColored || all.length > mostColored / 20) return [text + "\n"];
  return all.map((line) => element("span", { class: "line" }, json ? colorLine(line) : line, "\n"));
}
