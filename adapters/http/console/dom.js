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
  place.replaceChildren(...children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false));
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

/** Asks a question in a dialog. The promise has the values of its fields, or null if it was cancelled. */
export function ask(title, action, ...fields) {
  return new Promise((resolve) => {
    const form = element("form", { method: "dialog" }, element("h2", {}, title), fields,
      element("div", { class: "buttons" }, element("button", { value: "" , formnovalidate: true }, "Cancel"),
        element("button", { value: "yes", class: "primary" }, action)));
    const dialog = element("dialog", {}, form);
    dialog.addEventListener("close", () => {
      const values = dialog.returnValue === "yes" ? Object.fromEntries(new FormData(form)) : null;
      dialog.remove();
      resolve(values);
    });
    // Enter in a field takes the first button, which cancels.
    form.addEventListener("keydown", (event) => {
      if (event.key === "Enter" && event.target.tagName === "INPUT") {
        event.preventDefault();
        form.querySelector(".primary").click();
      }
    });
    document.body.append(dialog);
    dialog.showModal();
  });
}

/** Makes an input with a label. */
export function field(label, name, properties = {}) {
  return element("label", {}, label, element(properties.rows ? "textarea" : "input", { name, autocomplete: "off", ...properties }));
}

/** A time, in words such as "5 min ago". */
export function ago(milliseconds) {
  if (!milliseconds) return "";
  const seconds = Math.max(0, Math.round((Date.now() - milliseconds) / 1000));
  const units = [[86400, "d"], [3600, "h"], [60, "min"], [1, "s"]];
  const [size, unit] = units.find(([size]) => seconds >= size) ?? [1, "s"];
  return element("time", { title: new Date(milliseconds).toLocaleString(), datetime: new Date(milliseconds).toISOString() },
    `${Math.floor(seconds / size)} ${unit} ago`);
}

/** A number of bytes. */
export function bytes(count) {
  if (count < 1024) return `${count} B`;
  return count < 1048576 ? `${(count / 1024).toFixed(1)} KiB` : `${(count / 1048576).toFixed(1)} MiB`;
}

/** The path above another one; "" for the root. */
export function parentOf(path) {
  return path === "/" ? "" : path.slice(0, path.lastIndexOf("/")) || "/";
}

/** The path of a child. */
export function join(parent, name) {
  return parent === "/" ? "/" + name : parent + "/" + name;
}

/** The address of this page that shows a node. */
export function link(path) {
  return "#" + encodeURI(path).replaceAll("#", "%23").replaceAll("?", "%3F");
}
