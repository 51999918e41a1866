// Key figures of the server as small charts. They begin when the page is opened.

import { bytes, element, fill } from "./dom.js";

const most = 120; // one every 5 seconds: ten minutes
const samples = [];
const places = new Map();

const figures = {
  "writes a second": (now, before) => before && now.zxid >= before.zxid ? (now.zxid - before.zxid) / ((now.time - before.time) / 1000) : undefined,
  nodes: (now) => now.nodes,
  "ephemeral nodes": (now) => now.ephemerals,
  sessions: (now) => now.sessions,
  "watches on this server": (now) => now.watches,
  "size of paths and data": (now) => now.data_size,
};

export const view = element("div", {}, element("h1", {}, "Figures"), element("div", { class: "figures" }, Object.keys(figures).map((name) => {
  places.set(name, element("div", { class: "figure" }, name));
  return places.get(name);
})));

/** Adds the state of the server to the charts. */
export function add(state) {
  samples.push({ ...state, time: Date.now() });
  if (samples.length > most) samples.shift();
  for (const [name, value] of Object.entries(figures)) {
    const values = samples.map((sample, i) => value(sample, samples[i - 1])).filter((one) => one !== undefined);
    const text = name.startsWith("size") ? bytes : (number) => number.toLocaleString("en", { maximumFractionDigits: number < 10 ? 1 : 0 });
    if (values.length > 0) fill(places.get(name), name, element("strong", {}, text(values.at(-1))), chart(values), element("small", {}, span(), element("span", {}, `most: ${text(Math.max(...values))}`)));
  }
}

/** How far the charts reach back. */
function span() {
  const seconds = Math.round((Date.now() - samples[0].time) / 1000);
  return element("span", {}, seconds < 60 ? `${seconds} s` : `${Math.round(seconds / 60)} min`);
}

/** A line from the oldest value to the latest. The lower edge is 0. */
function chart(values) {
  const high = Math.max(...values, 1), make = (tag, properties) => {
    const made = document.createElementNS("http://www.w3.org/2000/svg", tag);
    for (const [name, value] of Object.entries(properties)) made.setAttribute(name, value);
    return made;
  };
  const svg = make("svg", { viewBox: "0 0 100 60", preserveAspectRatio: "none", "aria-hidden": "true" });
  const points = (values.length > 1 ? values : [values[0], values[0]]).map((value, i, all) => `${(i / (all.length - 1)) * 100} ${58 - (value / high) * 54}`);
  svg.append(make("path", { d: "M" + points.join(" L") }));
  return svg;
}
