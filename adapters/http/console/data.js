// How the data of a node is shown: as text, as JSON with indents, as hexadecimal numbers, or as a diff.

import * as api from "./api.js";
import { bytes, count, element, fill, say } from "./dom.js";
import { colorLine, indent } from "./json.js";

const most = 1 << 18; // bytes that are shown at first
const mostInRun = 500, mostInDiff = 5000; // lines that are shown of one deleted or added block, and of a diff

/** Reports whether data is too large for a browser to show all of it, or to edit it. */
export const isHuge = (data) => data?.length > 8 << 20;

/** Decodes the data of an answer into bytes; null if the node has none. */
export function bytesOf(answer) {
  if (answer.data_base64 === undefined) return answer.data === null ? null : new TextEncoder().encode(answer.data);
  const letters = atob(answer.data_base64), data = new Uint8Array(letters.length);
  for (let i = 0; i < data.length; i++) data[i] = letters.charCodeAt(i); // Uint8Array.from would first make a list of all letters
  return data;
}

/** Decodes bytes as text; null if they are none, or have control characters that an editor would lose. */
export function textOf(data) {
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(data);
    return /[\x00-\x08\x0b\x0c\x0e-\x1f]/.test(text) ? null : text;
  } catch {
    return null;
  }
}

/** Writes bytes as hexadecimal numbers and letters, 16 on a line. */
export function hex(data) {
  const lines = [];
  for (let at = 0; at < data.length; at += 16) {
    const part = Array.from(data.subarray(at, at + 16));
    const numbers = part.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const letters = part.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".")).join("");
    lines.push(`${at.toString(16).padStart(6, "0")}  ${numbers.padEnd(47)}  ${letters}`);
  }
  return lines.join("\n");
}

/** Shows data in one of the forms, and says if not all of it is shown. */
export function show(data, form, all = false) {
  const shown = all ? data : data.subarray(0, form === "hex" ? most / 16 : most);
  const cut = shown.length < data.length;
  if (form === "hex") return { text: hex(shown), cut };
  const indented = form === "json" && !cut ? indent(new TextDecoder().decode(data)) : null;
  return { text: indented ?? new TextDecoder().decode(shown), cut, json: indented !== null };
}

/** Shows a diff of the server. Of a long block it shows the beginning. @param {string} diff in the unified format */
export function unified(diff, json = false) {
  const runs = [];
  for (const line of diff.replace(/^(diff .*\n)?--- .*\n\+\+\+ .*\n/, "").replace(/\n$/, "").split("\n")) {
    if (runs.at(-1)?.[0][0] === line[0]) runs.at(-1).push(line);
    else runs.push([line]);
  }
  const rows = runs.flatMap((run) => (run.length > mostInRun ? [...run.slice(0, mostInRun), `⋯ ${count(run.length - mostInRun, "more line")}`] : run));
  if (rows.length > mostInDiff) rows.splice(mostInDiff, Infinity, "⋯ The rest is not shown.");
  return element("pre", { class: "diff", tabindex: "0" }, rows.map((line) => {
    const kind = { "+": "added", "-": "deleted", " ": "equal" }[line[0]];
    return element("span", { class: kind ?? "place" }, json && kind ? [line[0], colorLine(line.slice(1))] : line, "\n");
  }));
}

/**
 * Shows how data changes, as soon as the server has compared it. JSON is indented first, so that a changed value is a changed line.
 * @param {string | Uint8Array} before @param {string | Uint8Array} after
 */
export function difference(before, after) {
  const [a, b] = [before, after].map(encode);
  if (isSame(a, b)) return say("quiet", "The data is the same.");
  const sizes = `${bytes(b.length)} replace ${bytes(a.length)}.`, texts = [a, b].map(textOf);
  if (texts.includes(null)) return say("quiet", `The data is not text: ${sizes}`);
  const indented = texts.map(indent), json = !indented.includes(null) && indented[0] !== indented[1];
  const end = json || !texts.some((text) => text.endsWith("\n")) ? "\n" : ""; // a missing end of line matters only if it differs
  const [first, second] = (json ? indented : texts).map((text) => text && text + end), place = element("div", {}, say("quiet", "Comparing …"));
  api.compute("diff", { before: first, after: second }).then(({ diff }) => fill(place, unified(diff, json)),
    (error) => fill(place, say("warning", `${sizes} There is no diff: ${error.message.split(";")[0]}.`)));
  return place;
}

const encode = (data) => (typeof data === "string" ? new TextEncoder().encode(data) : data);
const isSame = (a, b) => a.length === b.length && a.every((byte, i) => byte === b[i]);

/** Reads the data of a node or of a version, with its Stat. @param {"node" | "version"} route @param {object} query */
export async function read(route, query) {
  const answer = await api.get(route, query);
  return { ...answer, bytes: bytesOf(answer) ?? new Uint8Array() };
}

/** Reads a node, or returns null if it is missing. @param {string} path */
export const readIfExists = (path) => read("node", { path }).catch((error) => (error.name === "NoNode" ? null : Promise.reject(error)));

/** @param {Uint8Array} data */
export const base64Of = (data) => btoa(Array.from(data, (byte) => String.fromCharCode(byte)).join(""));

/** Lets the browser save a file. @param {string} name @param {string | Uint8Array} data */
export function download(name, data) {
  const address = URL.createObjectURL(new Blob([data], { type: "application/octet-stream" }));
  element("a", { href: address, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(address), 60_000);
}
