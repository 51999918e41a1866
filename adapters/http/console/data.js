// How the data of a node is shown: as text, as JSON with indents, or as hexadecimal numbers.

import { indent } from "./json.js";

const most = 1 << 18; // bytes that are shown at first

/** Reports whether data is too large for a browser to show all of it, or to edit or compare it. */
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
