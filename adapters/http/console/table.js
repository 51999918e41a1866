// The table of a list, with a filter, columns that sort, and pages.

import { button, element, number, patch, say, table } from "./dom.js";

const pageSize = 50; // rows
const collator = new Intl.Collator("en", { numeric: true });

/** @type {Map<string, {filter: string, column: number, descending: boolean, page: number, draw: () => unknown[]}>} */
const lists = new Map();

/** Forgets the filter, the order and the page of every list. */
export const forgetLists = () => lists.clear();

/** Forgets those of one list. @param {string} name */
export const forgetList = (name) => lists.delete(name);

/** Returns a number for a cell that begins with a time, a size or a number, and otherwise its text. @param {Element} cell */
function sortKey(cell) {
  const text = cell.textContent.trim(), time = cell.querySelector("time");
  if (time && text.startsWith(time.textContent)) return Date.parse(time.dateTime);
  const [, amount, prefix] = /^(\d[\d,.]*)(?: ([KMGT])iB| |$)/.exec(text) ?? [], value = Number(amount?.replaceAll(",", ""));
  return value <= Number.MAX_SAFE_INTEGER ? value * 1024 ** ("KMGT".indexOf(prefix) + 1) : text;
}

/** Returns the items whose rows have all words of the filter, in the chosen order. The filter ignores buttons. */
function select({ filter, column, descending }, items, row) {
  const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
  if (words.length === 0 && column < 0) return items;
  const found = items.flatMap((item) => {
    const cells = row(item).map((cell) => element("td", {}, cell));
    for (const cell of cells) for (const one of cell.querySelectorAll("button")) one.remove();
    const text = cells.map((cell) => cell.textContent).join(" ").toLowerCase();
    return words.every((word) => text.includes(word)) ? [{ item, key: column < 0 ? 0 : sortKey(cells[column]) }] : [];
  });
  const compare = (a, b) => (typeof a !== typeof b ? (typeof a === "number" ? 1 : -1) : typeof a === "number" ? a - b : collator.compare(a, b));
  return found.sort((a, b) => compare(a.key, b.key) * (descending ? -1 : 1)).map(({ item }) => item);
}

/**
 * Makes the table of a list. Its filter, order and page last until the login changes.
 * @template T
 * @param {string} name the class of the table, and the key of its state
 * @param {string[]} heads a column with the head "" does not sort
 * @param {T[]} items in their first order
 * @param {(item: T) => unknown[]} row makes new cells at each call
 */
export function listTable(name, heads, items, row) {
  const list = lists.get(name) ?? { filter: "", column: -1, descending: false, page: 0 };
  lists.set(name, list);
  const change = (event, state) => {
    const place = event.target.closest(".listing");
    patch(place, Object.assign(list, state).draw());
    return place;
  };
  const sort = (column) => (event) =>
    change(event, { column, descending: list.column === column && !list.descending, page: 0 }).querySelectorAll("th")[column].firstChild.focus();
  const turn = (label, step, disabled) => button(label, (event) => change(event, { page: list.page + step }), { class: "small", disabled });
  list.draw = () => {
    const found = select(list, items, row), last = Math.max(0, Math.ceil(found.length / pageSize) - 1);
    list.page = Math.min(list.page, last);
    const from = list.page * pageSize, shown = found.slice(from, from + pageSize), made = table(heads, shown.map((item) => row(item)), { class: name });
    made.querySelectorAll("th").forEach((head, i) => {
      if (heads[i]) head.replaceChildren(button(heads[i], sort(i), { name: "sort" }));
      if (i === list.column) head.ariaSort = list.descending ? "descending" : "ascending";
    });
    const filter = element("input", { type: "search", name: "filter", placeholder: "Filter", "aria-label": "Filter", autocomplete: "off",
      keydown: (event) => event.key === "Enter" && event.preventDefault(), // it would send the form around the list
      input: (event) => change(event, { filter: event.target.value, page: 0 }) });
    filter.value = list.filter;
    const range = last > 0 && `${number(from + 1)}–${number(from + shown.length)} of ${number(found.length)}`;
    const hidden = found.length < items.length && `the filter hides ${number(items.length - found.length)}`;
    return [element("div", { class: "buttons" }, filter, element("span", { class: "quiet" }, [range, hidden].filter(Boolean).join("; ")),
      last > 0 && [turn("Previous page", -1, list.page === 0), turn("Next page", 1, list.page === last)]),
    made, found.length === 0 && items.length > 0 && say("quiet", "Nothing matches the filter.")];
  };
  return element("div", { class: "listing", "data-of": name }, list.draw());
}
