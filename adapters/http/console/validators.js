// The view of the validators: the rules, and the writes that they have refused on all members.

import * as api from "./api.js";
import { ago, badge, button, element, isWithin, nodeLink, number, say, userNames } from "./dom.js";
import { fail } from "./notice.js";
import { Poll } from "./poll.js";
import { askAboutRule, editRule } from "./ruleform.js";
import { pathsOf, rulePath } from "./rulepaths.js";
import { listTable } from "./table.js";

/** Returns the rules, each with whether the caller may change it, and whether the caller may add rules outside spaces. */
async function readRules(signal) {
  const can = (query) => api.get("can", query, signal).then(({ allowed }) => allowed, () => true); // without an answer the server decides later
  const [{ validators: all, totals, missing = [] }, operator] = await Promise.all([api.get("validators", { totals: true }, signal), can({ operation: "rules" })]);
  const groups = Map.groupBy(all, ({ name }) => name.replace(/:.*/, ":")); // the rules of a space have the same permissions
  await Promise.all([...groups.values()].map(async (group) => {
    const editable = operator || await can({ operation: "write", path: rulePath(group[0].name) });
    for (const rule of group) Object.assign(rule, { editable }, totals?.[rule.name]);
  }));
  return { all, operator, missing };
}

const rules = new Poll(readRules, 2);
const denials = new Poll((signal) => api.get("denials", {}, signal), 3);
const counts = new Poll((signal) => api.get("denials/counts", {}, signal), 5);

/** Makes a button that runs a dialog, and then reads the rules again. */
function action(label, name, run, kind = "small") {
  return button(label, () => run().then(() => rules.expire(), fail), { class: kind, "data-of": name });
}

function actions(rule) {
  const { name, kind, mode } = rule, ask = (label, title, text, change, style) => action(label, name, () => askAboutRule(name, title, label, text, change), style);
  const setMode = (label, next, text) => mode !== next && ask(label, `Switch ${name} to ${next}?`, text, { mode: next });
  return element("span", { class: "buttons" }, (kind === "schema" || kind === "cel") && action("Edit", name, () => editRule(rules.value.all.find((one) => one.name === name))),
    setMode("Enforce", "enforce", "All members then refuse the writes that break the rule."),
    setMode("Warn", "warn", "The members then accept every write, and warn the client of one that breaks the rule."),
    setMode("Audit", "audit", "The members then accept every write, and list those that break the rule."),
    setMode("Turn off", "off", "The members then keep the rule, but validate no write with it."),
    rule.has_previous && ask("Roll back", `Roll back ${name}?`, "The previous version replaces this one at once. A second rollback undoes that.", { rollback: true }),
    ask("Remove", `Remove ${name}?`, "The rule is deleted with its previous version, and validates no more writes.", null, "small danger"));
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

/** Shows the kind of a rule, and what its module says about itself. */
function kindOf({ kind, declaration }) {
  return declaration ? [kind, " ", element("code", { title: declaration.description ?? "" }, `${declaration.name} ${declaration.version}`)] : kind;
}

/** Shows when a rule was installed or last changed, and by whom. */
function installation(rule) {
  return [ago(rule.installed_at), rule.installed_by ? ` by ${rule.installed_by}` : ""];
}

function ruleTable({ all, missing }) {
  if (all.length === 0) return say("quiet", "There are no rules that you may see. A rule refuses the writes that break a JSON Schema, an expression or a module.");
  return [listTable("rules", ["name", "kind", "mode", "paths", "checked", "refused", "would refuse", "failures", "installed", ""], all, (rule) => [
    nodeLink(rulePath(rule.name), rule.name), kindOf(rule), state(rule), element("code", {}, pathsOf(rule)),
    number(rule.calls), number(rule.denied), number(rule.audited + rule.warned), number(rule.failed), installation(rule), rule.editable && actions(rule)]),
  missing.length > 0 ? say("warning", `The numbers lack the writes through ${missing.join(", ")}, which did not answer.`)
    : say("quiet", "The numbers count the writes through all members. A member starts at 0 when it restarts.")];
}

function countTable({ counts: all, missing, overflow }) {
  const row = (count) => [count.validator, [...userNames(count.who), ...count.frontend ? ["via", count.frontend] : []].join(" ") || "–",
    number(count.count), ago(count.first), ago(count.last), nodeLink(count.path),
    count.reason + (count.others ? " (and other paths or reasons)" : "")];
  return [missing.length > 0 && say("warning", `The table is incomplete: counts of ${missing.join(", ")} are missing.`),
    overflow.length > 0 && say("warning", `The table is incomplete: a member has reached its limit of writers for ${overflow.join(", ")}.`),
    all.length === 0 ? say("quiet", "No rule in audit mode has counted a write to a node that you may read.")
      : listTable("audited", ["rule", "who", "writes", "first", "last", "path", "reason"], all, row)];
}

/** Reports whether the server itself has refused a rule or a module, so that no rule was broken. */
const isOfRule = ({ path }) => ["/grove/validators", "/grove/modules"].some((root) => isWithin(path, root));

function denialTable({ denials, missing }) {
  const all = denials.filter((one) => !isOfRule(one)), ofRules = denials.filter(isOfRule);
  const ruleRow = (denial) => [ago(denial.time), denial.member ?? "–", element("code", {}, denial.path), denial.reason, userNames(denial.who).join(" ") || "–"];
  const row = (denial) => {
    const [, mark, reason] = /^(?:(audit|warning|allowed|bypassed): ?)?(.*)$/s.exec(denial.reason);
    return [ago(denial.time), denial.member ?? "–", denial.validator, [denial.op, " ", nodeLink(denial.path)],
      badge(mark ? "warning" : "error", mark ? `accepted (${mark})` : "refused"), [reason, trace(denial.trace)], userNames(denial.who).join(" ") || "–"];
  };
  return [missing.length > 0 && say("warning", `The list lacks the denials of ${missing.join(", ")}, which did not answer.`),
    all.length === 0 ? say("quiet", "There are none for nodes that you may read. Each member keeps its last 256 until it restarts.")
      : listTable("denials", ["when", "member", "rule", "write", "result", "reason", "who"], all, row),
    ofRules.length > 0 && [element("h2", {}, "Refused changes of rules"), listTable("refused-rules", ["when", "member", "node", "reason", "who"], ofRules, ruleRow)]];
}

/** Opens the dialog for a new rule of an Account. */
function newRule({ caller, spaces }) {
  return editRule({}, caller.who.every((one) => one.startsWith("ip:")), spaces.find(({ name }) => caller.account.owns?.includes(name)));
}

export const validatorsView = {
  polls: [rules, counts, denials],
  draw: (caller, account) => [element("div", { class: "title" }, element("h1", {}, "Validators"),
    (rules.value?.operator || caller.account?.owns?.length > 0) && action("New rule", caller.who.join(" "), () => newRule(account), "primary")),
    element("section", {}, rules.show(ruleTable)),
    element("h2", {}, "Writers that audit mode would refuse"), element("section", {}, counts.show(countTable)),
    element("h2", {}, "Writes that broke a rule"), element("section", {}, denials.show(denialTable))],
};
