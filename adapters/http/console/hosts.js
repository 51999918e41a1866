// The hosts that report below a node with "grove watch --report". Package hostreport has the same rules for the commands.

import * as api from "./api.js";
import { badge, element, fill, isWithin, join, nodeLink, parentOf, patch, say } from "./dom.js";
import { throttled } from "./poll.js";
import { listTable } from "./table.js";

const hostNode = /@[0-9a-f]+$/; // NAME@SESSION
const mostShown = 1000; // hosts
const mostRequests = 1000; // for the subtrees of all hosts
const pause = 1000; // milliseconds between two reads
const colours = { failing: "error", behind: "warning", unknown: "quiet", current: "good" }; // in the order of the table

/** Returns the record of a host, or null for another node. Any client of the group can write a record. */
function parse(node) {
  try {
    const record = JSON.parse(node.data), text = (name, limit) => String(record[name] ?? "").slice(0, limit);
    if (record.kind !== "grove-watch" || !record.path.startsWith("/") || !record.path.isWellFormed()) return null;
    return { name: text("name", 200), path: record.path, into: text("into", 1024), error: text("error", 1024), output: String(record.output ?? "").slice(-2048),
      applied: Number(record.applied), failed: Boolean(record.failed), missing: Boolean(record.missing) };
  } catch {
    return null;
  }
}

async function readHosts(path) {
  const { children } = await api.get("children", { path, limit: 20 }); // spares other nodes the transfer of their children's data
  if (!children.some((name) => hostNode.test(name))) return { hosts: [] };
  const nodes = [];
  let after;
  do {
    const page = await api.get("children", { path, data: true, after });
    nodes.push(...page.nodes);
    after = page.next;
  } while (after && nodes.length < mostShown);
  return { hosts: nodes.map(parse).filter(Boolean), incomplete: Boolean(after) || nodes.some((node) => node.error) };
}

/** Returns the zxid of the last change of a subtree, Infinity if the subtree is missing, or null if that is unknown. */
async function lastChange(root, budget) {
  let last = 0;
  for (const pages = [{ path: root }]; pages.length > 0;) {
    if (budget.requests-- <= 0) return null;
    const query = pages.pop(), page = await api.get("children", { ...query, stat: true }).catch((error) => error);
    if (page instanceof Error) return page.name === "NoNode" && query.path === root ? Infinity : null;
    for (const stat of [page.stat, ...page.stats ?? []]) if (stat) last = Math.max(last, stat.mzxid, stat.pzxid);
    page.children.forEach((name, i) => page.stats[i]?.numChildren > 0 && pages.push({ path: join(query.path, name) }));
    if (page.next) pages.push({ path: query.path, after: page.next });
  }
  return last;
}

function stateOf(host, last) {
  if (host.failed) return "failing";
  if (last === null) return "unknown";
  return host.applied >= last || last === Infinity && host.missing ? "current" : "behind";
}

function draw(hosts, incomplete) {
  const groups = Object.keys(colours).map((state) => hosts.filter((host) => host.state === state)).filter((group) => group.length > 0);
  const row = (host) => [element("strong", {}, host.name), badge(colours[host.state], host.state), nodeLink(host.path, host.path.slice(0, 1024)),
    element("code", {}, host.into), host.failed && [host.error, host.output && element("pre", { tabindex: "0" }, host.output)]];
  return [element("h2", {}, "Hosts"), say("", groups.map((group) => `${group.length} ${group[0].state}`).join(", ")),
    incomplete && say("warning", "The list is incomplete: there are more hosts, or hosts that you may not read."),
    listTable("host-list", ["host", "state", "subtree", "files", "reason"], groups.flat(), row)];
}

export class Hosts {
  constructor() {
    Object.assign(this, { view: element("div", { class: "hosts" }), path: "", subtrees: [] });
    this.refresh = throttled(async () => {
      await this.read(this.path);
      if (this.subtrees.length > 0) await api.sleep(pause);
    }, 0);
  }

  /** Shows the hosts below a node, if there are any. */
  open(path, hasChildren) {
    if (path !== this.path || !hasChildren) {
      Object.assign(this, { path, subtrees: [] });
      fill(this.view);
    }
    if (hasChildren) this.refresh();
  }

  /** Reads the hosts again if a change concerns them or their subtrees. */
  notice(changes) {
    const concerns = ({ path }) => parentOf(path) === this.path && hostNode.test(path) || this.subtrees.some((root) => isWithin(path, root));
    if (this.path && changes.some(concerns)) this.refresh();
  }

  async read(path) {
    const { hosts = [], incomplete, message } = await readHosts(path).catch((error) => error);
    const last = new Map(), budget = { requests: mostRequests };
    for (const host of hosts) {
      if (!last.has(host.path)) last.set(host.path, await lastChange(host.path, budget));
      host.state = stateOf(host, last.get(host.path));
    }
    if (path !== this.path) return;
    if (message) return fill(this.view, this.subtrees.length > 0 && say("error", `The state of the hosts is unknown: ${message}`));
    this.subtrees = [...last.keys()];
    patch(this.view, hosts.length > 0 && draw(hosts, incomplete));
  }
}
