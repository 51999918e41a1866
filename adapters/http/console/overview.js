// The first page: how the cluster is, and what somebody should see to.

import * as api from "./api.js";
import { charts, record } from "./charts.js";
import { ago, badge, bytes, count, element, number, say, table } from "./dom.js";
import { lags, members, memberTable, nameUnavailable } from "./members.js";
import { Poll } from "./poll.js";
import { status } from "./status.js";
import { ownSpaces, uses } from "./uses.js";

// The page reads these in every view, for the charts.
export const counters = new Poll(async (signal) => {
  const now = await api.get("counters", {}, signal).catch((error) => error);
  record(now instanceof Error ? null : now);
  if (now instanceof Error) throw now;
  return now;
}, 2);

const doctor = new Poll(async (signal) => (await api.get("doctor", {}, signal)).findings, 2);
const frontends = new Poll(async (signal) => (await api.get("frontends", {}, signal)).frontends, 2);

const fresh = (poll) => (poll.stale ? undefined : poll.value);
const isWell = (frontend) => frontend.state === "running" && !frontend.warning && !frontend.crash_loop;

/** A member that has had no leader since its start cannot check a login, and answers only with the state of the members. */
const isStarting = () => status.error?.name === "ConnectionLoss";

/** Returns the colour, the word and the reason for the state of the whole cluster. It never calls it healthy on stale figures. */
function verdict() {
  const server = fresh(status), all = fresh(members), findings = fresh(doctor) ?? [];
  const dead = nameUnavailable(all ?? []), why = isStarting() ? status.error.message : server?.serving === false && server.why;
  if (why) return ["error", "Not serving", `${dead ? `${dead}, and ` : ""}${why.replace("server is not serving: ", "")}. This is only one member's view: "grove status" asks all members.`];
  if (!server) return ["error", status.error || status.stale ? "Unknown" : "…", status.error?.message ?? ""];
  const problem = findings.find((finding) => finding.state === "problem");
  if (dead) return ["error", "Degraded", dead];
  if (problem) return ["error", "Problem", problem.text];
  const warnings = [...server.warnings, ...(all ?? []).filter(lags).map((member) => `${member.id} is behind`),
    ...(fresh(frontends) ?? []).filter((one) => !isWell(one)).map((one) => `the frontend ${one.name} needs attention`),
    ...findings.filter((finding) => finding.state === "warning").map((finding) => finding.text)];
  if (warnings.length > 0) return ["warning", "Serving, with warnings", warnings[0]];
  if (!all || !fresh(doctor)) return ["quiet", "Serving", "not all checks have answered"];
  return ["good", "Healthy", `${server.leader} is the leader`];
}

/** Returns the text and the figure of the tile for the members. For several voters it says how many more can fail. */
function availability(all) {
  const isUp = (member) => !member.problem, voters = all.filter((member) => !member.observer);
  const spare = voters.filter(isUp).length - Math.floor(voters.length / 2) - 1;
  const tolerance = voters.length === 1 ? "" : spare > 0 ? `, tolerates ${count(spare, "failure")}` : spare < 0 ? ", no quorum" : ", tolerates no failure";
  return [`members up${tolerance}`, `${all.filter(isUp).length} of ${all.length}`];
}

function tiles(server) {
  const tile = (label, value) => element("div", { class: "tile" }, element("strong", {}, value), label);
  const all = fresh(members);
  return element("div", { class: "tiles" }, all ? tile(...availability(all)) : tile("members up", "–"), tile("nodes in the tree", number(server.nodes)),
    tile("data size", bytes(server.data_size)), tile("sessions", number(server.sessions)), tile("ephemeral nodes", number(server.ephemerals)),
    tile("watches on this member", number(server.watches)));
}

function findingList(findings) {
  const kinds = { problem: "error", warning: "warning" };
  const open = ["problem", "warning"].flatMap((state) => findings.filter((finding) => finding.state === state));
  const passed = findings.filter((finding) => finding.state === "ok");
  const item = (finding) => element("li", {}, badge(kinds[finding.state] ?? "good", finding.state),
    element("strong", {}, finding.check), element("div", {}, finding.text, finding.help && say("quiet", finding.help)));
  return element("ul", { class: "findings" }, [...open, ...passed].map(item));
}

function frontendTable(all) {
  const off = (name, label) => (all.some((frontend) => frontend.name === name) ? [] : [[element("strong", {}, label), badge("quiet", "off"), "–", "–", "–"]]);
  const row = (frontend) => [element("strong", {}, frontend.name === "nats" ? "NATS" : frontend.name),
    [badge(isWell(frontend) ? "good" : frontend.state === "running" ? "warning" : "error", frontend.crash_loop ? "crash loop" : frontend.state),
      " ", frontend.warning || (frontend.state === "running" ? "" : frontend.last_error)],
    frontend.where ?? "–", number(frontend.restarts), frontend.usage ? number(frontend.usage.transactions) : "–"];
  return table(["frontend", "state", "address", "restarts", "changes received"],
    [...all.map(row), ...off("nats", "NATS"), ...off("etcd", "etcd")], { class: "frontends" });
}

export const overview = {
  polls: [members, doctor, frontends],
  pollsOfTeams: [uses],
  draw(_, account) {
    const [kind, word, reason] = verdict();
    const section = (title, content) => element("section", {}, element("h2", {}, title), content);
    const memberList = section(members.value ? count(members.value.length, "member") : "Members", members.show((all) => memberTable(all, false)));
    if (isStarting()) return [element("div", { class: `health ${kind}` }, element("h1", {}, word), element("span", {}, reason)), memberList];
    return [
      element("div", { class: `health ${kind}`, "data-stale": status.stale }, element("h1", {}, word), element("span", {}, reason),
        element("small", {}, status.time > 0 && (status.stale ? ["The figures are stale: last updated ", ago(status.time)]
          : `updated ${new Date(status.time).toLocaleTimeString()}`))),
      element("section", {}, ownSpaces(account)), element("section", {}, status.show(tiles)), element("section", {}, counters.show(charts)),
      element("div", { class: "columns" },
        element("div", {}, memberList, section("Frontends of this member", frontends.show(frontendTable))),
        section("Health checks", doctor.show(findingList))),
    ];
  },
};
