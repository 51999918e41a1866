// The search for nodes by path and data. The server searches a few thousand nodes for each request.

import * as api from "./api.js";
import { button, cleanPath, count, element, field, fill, nodeLink, patch, say } from "./dom.js";
import { forgetList, listTable } from "./table.js";

// A search pauses after so many nodes or matches.
const mostVisited = 50_000;
const mostMatches = 200;

/** Marks the first place at which a text contains another, in any case of letters. */
function marked(text, wanted) {
  const lower = text.toLowerCase(), at = wanted && lower.length === text.length ? lower.indexOf(wanted.toLowerCase()) : -1;
  return at < 0 ? text : [text.slice(0, at), element("mark", {}, text.slice(at, at + wanted.length)), text.slice(at + wanted.length)];
}

export class Search {
  constructor() {
    this.form = element("form", { class: "search", submit: (event) => { event.preventDefault(); this.begin(); } },
      field("Path contains", "name"), field("Data contains", "data"), field("Below", "path", { value: "/", required: true }),
      element("button", { class: "primary" }, "Search"));
    this.progress = element("div", { class: "progress buttons", role: "status" });
    this.results = element("div");
    this.view = element("div", { class: "list" }, element("h1", {}, "Search"), this.form,
      say("quiet", `The case of letters does not matter. A search pauses after ${count(mostVisited, "node")} or ${mostMatches} matches.`), this.progress, this.results);
    this.running = new AbortController();
  }

  /** Forgets the results, as after a change of the login. */
  reset() {
    this.running.abort();
    this.search = null;
    fill(this.progress);
    fill(this.results);
  }

  begin() {
    this.reset();
    forgetList("matches");
    const typed = Object.fromEntries(new FormData(this.form));
    this.search = { query: { ...typed, path: cleanPath(typed.path) }, after: undefined, visited: 0, hidden: 0, matches: [] };
    this.run(this.search);
  }

  /** Searches from where the last run has ended. */
  async run(search) {
    const { signal } = this.running = new AbortController();
    const lastNode = search.visited + mostVisited, lastMatch = search.matches.length + mostMatches;
    const stop = button("Stop", () => this.running.abort()), state = element("span", {}, "Searching …");
    const tally = () => `${search.matches.length.toLocaleString("en")} found in ${count(search.visited, "node")}.` +
      (search.hidden > 0 ? ` You may not read ${count(search.hidden, "node")} of these. Below those, the search finds only what your roles name.` : "");
    fill(this.progress, stop, state);
    let ending = "Paused at the limit.";
    try {
      do {
        const page = await api.get("search", { ...search.query, after: search.after, limit: lastMatch - search.matches.length }, signal);
        signal.throwIfAborted();
        search.matches.push(...page.matches);
        Object.assign(search, { after: page.next, visited: search.visited + page.visited, hidden: search.hidden + page.private });
        fill(state, `Searching: ${tally()}`);
        if (page.matches.length > 0) this.draw(search);
        if (!page.next) return fill(this.progress, `Done: ${tally()}`);
      } while (search.visited < lastNode && search.matches.length < lastMatch);
    } catch (error) {
      ending = signal.aborted ? "Stopped." : element("span", { class: "error" }, `${error.message}.`);
    }
    if (search === this.search) fill(this.progress, button("Continue", () => this.run(search)), element("span", {}, ending, " ", tally()));
  }

  draw({ query, matches }) {
    patch(this.results, listTable("matches", query.data ? ["node", "data"] : ["node"], matches, (match) => [nodeLink(match.path, marked(match.path, query.name)),
      ...(query.data ? [element("code", {}, marked(match.excerpt ?? "", query.data))] : [])]));
  }
}
