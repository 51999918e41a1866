// The view of the validators: the rules, and the writes that they have refused on all members.

import * as api from "./api.js";
import { ask } from "./dialog.js";
import { ago, badge, button, element, nodeLink, number, say, table, userNames } from "./dom.js";
import { fail } from "./notice.js";
import { Poll } from "./poll.js";
import { editRule, switchMode } from "./ruleform.js";
import { pathsOf, rulePath } from "./rulepaths.js";

/** Returns the rules, each with whether the caller may change it, and whether the caller may add rules outside spaces. */
async function readRules(signal) {
  const can = (query) => api.get("can", query, signal).then(({ allowed }) => allowed, () => true); // without an answer the server decides later
  const [{ validators: all }, operator] = await Promise.all([api.get("validators", {}, signal), can({ operation: "rules" })]);
  const groups = Map.groupBy(all, ({ name }) => name.replace(/:.*/, ":")); // the rules of a space have the same permissions
  await Promise.all([...groups.values()].map(async (group) => {
    const editable = operator || await can({ operation: "write", path: rulePath(group[0].name) });
    for (const rule of group) rule.editable = editable;
  }));
  return { all, operator };
}

const rules = new Poll(readRules, 2);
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
    action("Remove", name, () => ask(`Remove ${name}?`, "Remove", "The rule is deleted, and validates no more writes.",
      () => api.remove("node", { path: rulePath(name) })), "small danger"));
}

/** Shows the log lines and the panic of a module. The server sends them only to those who manage the rule. */
function trace(text) {
  return Boolean(text) && element("pre", { class: "scrolls" }, text);
}

function state(rule) {
  const problem = rule.error || rule.last_fault || rule.near_limit;
  return [rule.ready ? badge({ enforce: "good", warn: "warning", audit: "warning" }[rule.mode] ?? "quiet", rule.mode) : !problem && badge("warning", "compiling"),
    problem && element("span", { class: "error" }, " ", problem), trace(rule.last_trace)];
}

function ruleTable({ all }) {
  if (all.length === 0) return say("quiet", "There are no rules that you may see. A rule refuses the writes that break a JSON Schema, an expression or a module.");
  return [table(["name", "kind", "mode", "paths", "checked", "refused", "would refuse", "failures", ""], all.map((rule) => [
    nodeLink(rulePath(rule.name), rule.name), rule.kind, state(rule), element("code", {}, pathsOf(rule)),
    number(rule.calls), number(rule.denied), number(rule.audited), number(rule.failed), rule.editable && actions(rule)]), { class: "rules" }),
  say("quiet", "The numbers count the writes of this member's clients.")];
}

function countTable({ counts: all, missing, overflow }) {
  const row = (count) => [count.validator, [...userNames(count.who), ...count.frontend ? ["via", count.frontend] : []].join(" ") || "–",
    number(count.count), ago(count.first), ago(count.last), nodeLink(count.path),
    count.reason + (count.others ? " (and other paths or reasons)" : "")];
  return [missing.length > 0 && say("warning", `The table is incomplete: counts of ${missing.join(", ")} are missing.`),
    overflow.length > 0 && say("warning", `The table is incomplete: a member has reached its limit of writers for ${overflow.join(", ")}.`),
    all.length === 0 ? say("quiet", "No rule in audit mode has counted a write to a node that you may read.")
      : table(["rule", "who", "writes", "first", "last", "path", "reason"], all.map(row), { class: "audited" })];
}

function denialTable({ denials: all, missing }) {
  const row = (denial) => {
    const [, mark, reason] = /^(?:(audit|warning|allowed|bypassed): ?)?(.*)$/s.exec(denial.reason);
    return [ago(denial.time), denial.member ?? "–", denial.validator, [denial.op, " ", nodeLink(denial.path)],
      badge(mark ? "warning" : "error", mark ? `accepted (${mark})` : "refused"), [reason, trace(denial.trace)], userNames(denial.who).join(" ") || "–"];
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
    (rules.value?.operator || caller.account?.owns?.length > 0) && action("New rule", caller.who.join(" "), () => newRule(account), "primary")),
    element("section", {}, rules.show(ruleTable)),
    element("h2", {}, "Writers that audit mode would refuse"), element("section", {}, counts.show(countTable)),
    element("h2", {}, "Writes that broke a rule"), element("section", {}, denials.show(denialTable))],
};
