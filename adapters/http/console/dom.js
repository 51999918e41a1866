// Elements are made of text and other elements only, never of markup: what a node contains stays text.

/** Makes an element. Properties with a function listen to an event; children are elements or text. */
export function element(tag, properties = {}, ...children) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(properties)) {
    if (typeof value === "function") made.addEventListener(name, value);
    else if (value === true) made.setAttribute(name, "");
    else if (value !== false && value !== undefined && value !== null) made.setAttribute(name, value);
  }
  return fill(made, ...children);
}

/** Replaces what an element contains. Children that are null or false are left out. */
export function fill(place, ...children) {
  place.replaceChildren();
  for (const child of children.flat(Infinity)) if (child !== null && child !== undefined && child !== false && child !== "") place.append(child);
  return place;
}

/** A number with its unit, such as "1 node" or "2,000 nodes". */
export function count(number, unit) {
  return `${number.toLocaleString("en")} ${unit}${number === 1 ? "" : "s"}`;
}

/** Makes a table. Each row is a list of cells. */
export function table(heads, rows, properties = {}) {
  const row = (cells) => element("tr", {}, cells.map((cell, i) => element("td", { "data-head": heads[i] }, cell)));
  return element("table", properties, element("thead", {}, element("tr", {}, heads.map((head) => element("th", {}, head)))),
    element("tbody", {}, rows.map(row)));
}

/** Makes a button. One in a list names its subject in data-of, so that patch does not keep the button of another row. */
export function button(label, click, properties = {}) {
  return element("button", { type: "button", click, ...properties }, label);
}

/** Makes an input with a label. A textarea has no attribute for its value, so field sets the property. */
export function field(label, name, { value = "", ...properties } = {}) {
  const input = element(properties.rows ? "textarea" : "input", { name, autocomplete: "off", spellcheck: "false", ...properties });
  input.value = value;
  return element("label", { class: "field" }, label, input);
}

/** Makes a checkbox with a label. */
export function checkbox(label, name, checked = false) {
  return element("label", { class: "check" }, element("input", { type: "checkbox", name, checked }), label);
}

/** Makes a paragraph of a class, such as quiet, warning or error. */
export function say(kind, ...text) {
  return element("p", { class: kind }, text);
}

/** Makes a word in the colour of a state: good, warning, error or quiet. */
export function badge(kind, text) {
  return element("span", { class: `badge ${kind}` }, text);
}

/** Makes a link to a node. */
export function nodeLink(path, text = path) {
  return element("a", { href: link(path), class: "path" }, text);
}

/** Is like fill, but keeps the elements that are equal, and with them the focus and the selected text. */
export function patch(place, ...children) {
  patchChildren(place, fill(document.createElement("div"), ...children));
}

function patchChildren(old, made) {
  const next = [...made.childNodes];
  while (old.childNodes.length > next.length) old.lastChild.remove();
  const before = [...old.childNodes];
  next.forEach((child, i) => {
    if (!before[i]) old.append(child);
    else if (before[i].isEqualNode(child)) return;
    else if (child.nodeName !== "BUTTON" && before[i].cloneNode().isEqualNode(child.cloneNode())) patchChildren(before[i], child);
    else before[i].replaceWith(child);
  });
}

/** A time, in words such as "5 min ago". */
export function ago(milliseconds) {
  if (!milliseconds) return "";
  return time(milliseconds, Date.now() - milliseconds, Math.floor, (span) => `${span} ago`, "ago");
}

/** A time to come, in words such as "in 5 min". */
export function ahead(milliseconds) {
  return time(milliseconds, milliseconds - Date.now(), Math.round, (span) => `in ${span}`, "ahead");
}

/** Brings the words of all times in the page up to date. */
export function redrawTimes() {
  for (const one of document.querySelectorAll("time[data-way]")) {
    patch(one, (one.dataset.way === "ago" ? ago : ahead)(Date.parse(one.dateTime)).textContent);
  }
}

function time(milliseconds, distance, round, phrase, way) {
  const seconds = Math.max(0, Math.round(distance / 1000));
  const units = [[86400, "d"], [3600, "h"], [60, "min"], [1, "s"]];
  const [size, unit] = units.find(([size]) => seconds >= size) ?? [1, "s"];
  return element("time", { title: new Date(milliseconds).toLocaleString(), datetime: new Date(milliseconds).toISOString(), "data-way": way },
    phrase(`${round(seconds / size)} ${unit}`));
}

/** The identities of a client as its users know them: an account by its name, and without the server's own markers. */
export function userNames(who) {
  return (who ?? []).filter((one) => one !== "super" && !one.startsWith("grove-credential")).map((one) => one.replace(/^sasl:(?=[^:]+$)/, ""));
}

/** A number of bytes. */
export function bytes(size) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(size, 1)) / 10));
  return power === 0 ? `${Math.round(size)} B` : `${(size / 1024 ** power).toFixed(1)} ${"KMGT"[power - 1]}iB`;
}

/** A number with as many decimals as its size needs. */
export function number(value) {
  return value.toLocaleString("en", { maximumFractionDigits: value < 1 ? 2 : value < 10 ? 1 : 0 });
}

/** The path above another one; "" for the root. */
export function parentOf(path) {
  return path === "/" ? "" : path.slice(0, path.lastIndexOf("/")) || "/";
}

/** The path of a child. */
export function join(parent, name) {
  return parent === "/" ? "/" + name : parent + "/" + name;
}

/** A typed path with one slash before each name, and none at its end. */
export function cleanPath(text) {
  return "/" + text.split("/").filter(Boolean).join("/");
}

/** A transaction, spelled as the commands print it. @param {number} zxid */
export function zxidText(zxid) {
  return `0x${zxid.toString(16)}`;
}

/** Reports whether a path is a root, or lies below it. */
export function isWithin(path, root) {
  return path === root || path.startsWith(join(root, ""));
}

/** The address of this page that shows a node. */
export function link(path) {
  return "#" + encodeURI(path).replaceAll("#", "%23").replaceAll("?", "%3F");
}
