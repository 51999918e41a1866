// Rates and latencies of the server as charts. They begin when the page is opened.

import { element, number } from "./dom.js";

const reach = 600_000; // milliseconds that the charts show at most
const box = { left: 46, right: 308, top: 8, bottom: 92 };

// Each function gets two answers of /v1/counters. A zxid jumps after an election, so it is no counter.
const rate = (key) => (now, before) => (now[key] - before[key]) / ((now.uptime - before.uptime) / 1000);
const latency = (key) => (now, before) => (now[key].micros - before[key].micros) / (now[key].count - before[key].count) / 1000;
const figures = [
  { title: "Writes per second", of: "whole cluster", value: rate("writes") },
  { title: "Reads per second", of: "this member", value: rate("reads") },
  { title: "Write latency, ms", of: "mean, ZooKeeper port", value: latency("write_latency") },
  { title: "Read latency, ms", of: "mean, ZooKeeper port", value: latency("read_latency") },
];

const samples = []; // each has a time, and a value for each figure; NaN leaves a gap
let last = null;

/** Adds an answer of /v1/counters, or null if the server has not answered. */
export function record(now) {
  const continues = now && last && now.started === last.started;
  samples.push({ time: Date.now(), values: figures.map((figure) => (continues ? figure.value(now, last) : NaN)) });
  last = now;
  while (samples[0].time < Date.now() - reach) samples.shift();
}

/** Draws all charts. */
export function charts() {
  return element("div", { class: "figures" }, figures.map((figure, i) => {
    const points = samples.map((sample) => [sample.time, sample.values[i]]);
    const known = points.map(([, value]) => value).filter(Number.isFinite), now = points.at(-1)?.[1], most = Math.max(0, ...known);
    return element("div", { class: "figure" }, element("div", {}, figure.title, element("strong", {}, Number.isFinite(now) ? number(now) : "–")),
      chart(points, most), element("small", {}, element("span", {}, figure.of), element("span", {}, known.length > 0 ? `peak: ${number(most)}` : "no data yet")));
  }));
}

function shape(tag, properties, ...children) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(properties)) made.setAttribute(name, value);
  made.append(...children);
  return made;
}

/** Returns the next round number that is at least a value. */
function roundUp(value) {
  const unit = 10 ** Math.floor(Math.log10(value));
  return unit * [1, 2, 4, 6, 10].find((step) => step * unit >= value * 0.999);
}

/** Draws a line with an axis from 0 up, and one for the time. */
function chart(points, most) {
  const end = points.at(-1)?.[0] ?? Date.now(), high = roundUp(Math.max(most, 0.1));
  const span = [60_000, 120_000, 240_000, reach].find((one) => end - one <= (points[0]?.[0] ?? end)) ?? reach;
  const x = (time) => (box.right - ((end - time) / span) * (box.right - box.left)).toFixed(1);
  const y = (value) => (box.bottom - (value / high) * (box.bottom - box.top)).toFixed(1);
  const line = points.map(([time, value], i) => (Number.isFinite(value) ? `${Number.isFinite(points[i - 1]?.[1]) ? "L" : "M"}${x(time)} ${y(value)}h0` : ""));
  const short = (value) => value.toLocaleString("en", { notation: "compact", maximumSignificantDigits: 2 });
  const back = (time) => (time < 60_000 ? `−${time / 1000} s` : `−${time / 60_000} min`);
  return shape("svg", { viewBox: "0 0 316 112", "aria-hidden": "true" },
    ...[0, high / 2, high].flatMap((value) => [shape("path", { class: "grid", d: `M${box.left} ${y(value)}H${box.right}` }),
      shape("text", { x: box.left - 6, y: y(value), dy: 4, "text-anchor": "end" }, short(value))]),
    ...[[span, "start"], [span / 2, "middle"], [0, "end"]].map(([time, anchor]) =>
      shape("text", { x: x(end - time), y: 108, "text-anchor": anchor }, time > 0 ? back(time) : "now")),
    shape("path", { class: "curve", d: line.join("") }));
}
