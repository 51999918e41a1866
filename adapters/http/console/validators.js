// The view of the validators: the rules, and the writes that they have refused on all members.

import * as api from "./api.js";
import { ask } from "./dialog.js";
import { ago, badge, button, element, nodeLink, number, say, table } from "./dom.js";
import { fail } from "./notice.js";
import { Poll } from "./poll.js";
import { editRule, rulePath, switchMode } from "./ruleform.js";
import { pathsOf } from "./rulepaths.js";

const rules = new Poll(async (signal) => (await api.get("validators", {}, signal)).validators, 2);
const denials = new Poll((signal) => api.get("denials", {}, signal), 3);
const counts = new Poll((signal) => api.get("denials/counts", {}, signal), 5);

/** Makes a button that runs a dialog, and then reads the rules again. */
function action(label, name, run, kind = "small") {
  return button(label, () => run().then(() => rules.expire(), fail), { class: kind, "data-of": name });
}

function actions({ name, kind, mode }) {
  const setMode = (label, next, text) => mode !== next &&
    action(label, name, () => switchMode(name, next, label, text));
  return element("span", { class: "buttons" }, (kind === "schema" || kind === "cel") && action("Edit", name, () => editRule(name)),
    setMode("Enforce", "enforce", "All members then refuse the writes that break the rule."),
    setMode("Warn", "warn", "The members then accept every write, and warn the client of one that breaks the rule."),
    setMode("Audit", "audit", "The members then accept every write, and list those that break the rule."),
    action("Remove", name, () => ask(`Remove ${name}?`, "Remove", "The rule is deleted, and judges no more writes.",
      () => api.remove("node", { path: rulePath(name) })), "small danger"));
}

/** Shows the log lines and the panic of a module. The server sends them only to those who manage the rule. */
function trace(text) {
  return Boolean(text) && element("pre", { class: "scrolls" }, text);
}

function state(rule) {
  const problem = rule.error || rule.last_fault || rule.near_limit;
  return [rule.ready ? badge({ enforce: "good", warn: "warning", audit: "warning" }[rule.mode] ?? "quiet", rule.mode) : !problem && badge("warning", "is being compiled"),
    problem && element("span", { class: "error" }, " ", problem), trace(rule.last_trace)];
}

function ruleTable(all) {
  if (all.length === 0) return say("quiet", "There are none. A rule refuses the writes that break a JSON Schema, an expression or a module.");
  return [table(["name", "kind", "mode", "paths", "checked", "refused", "would refuse", "failures", ""], all.map((rule) => [
    nodeLink(rulePath(rule.name), rule.name), rule.kind, state(rule), element("code", {}, pathsOf(rule)),
    number(rule.calls), number(rule.denied), number(rule.audited), number(rule.failed), actions(rule)]), { class: "rules" }),
  say("quiet", "The numbers count the writes of this server's clients.")];
}

function countTable({ counts: all, missing, overflow }) {
  const row = (count) => [count.validator, [...count.who ?? [], ...count.frontend ? ["via", count.frontend] : []].join(" ") || "–",
    number(count.count), ago(count.first), ago(count.last), nodeLink(count.path),
    count.reason + (count.others ? " (and other paths or reasons)" : "")];
  return [missing.length > 0 && say("warning", `The table is incomplete: counts of ${missing.join(", ")} are missing.`),
    overflow.length > 0 && say("warning", `The table is incomplete: a member had no room for some writers under ${overflow.join(", ")}.`),
    all.length === 0 ? say("quiet", "No rule in audit mode has counted a write to a node that you may read.")
      : table(["rule", "who", "writes", "first", "last", "path", "reason"], all.map(row), { class: "audited" })];
}

function denialTable({ denials: all, missing }) {
  const row = (denial) => {
    const [, mark, reason] = /^(?:(audit|warning|allowed|bypassed): ?)?(.*)$/s.exec(denial.reason);
    return [ago(denial.time), denial.member ?? "–", denial.validator, [denial.op, " ", nodeLink(denial.path)],
      badge(mark ? "warning" : "error", mark ? `accepted (${mark})` : "refused"), [reason, trace(denial.trace)], (denial.who ?? []).join(" ") || "–"];
  };
  return [missing.length > 0 && say("warning", `The list lacks the denials of ${missing.join(", ")}, which did not answer.`),
    all.length === 0 ? say("quiet", "There are none for nodes that you may read. Each member keeps its last 256 until it restarts.")
      : table(["when", "member", "rule", "write", "result", "reason", "who"], all.map(row), { class: "denials" })];
}

/** Opens the dialog for a new rule of an Account. */
function newRule({ caller, spaces }) {
  return editRule("", caller.who.every((one) => one.startsWith("ip:")), spaces.find(({ name }) => caller.account.owns?.includes(name)));
}

export const validatorsView = {
  polls: [rules, counts, denials],
  draw: (caller, account) => [element("div", { class: "title" }, element("h1", {}, "Validators"),
    action("New rule", caller.who.join(" "), () => newRule(account), "primary")),
    element("section", {}, rules.show(ruleTable)),
    element("h2", {}, "Writers that audit mode would refuse"), element("section", {}, counts.show(countTable)),
    element("h2", {}, "Denials of all members"), element("section", {}, denials.show(denialTable))],
};
