// The dialog in which a user writes a schema or an expression, tries it on the present nodes, and installs it.

import { lines } from "./access.js";
import * as api from "./api.js";
import { Code } from "./code.js";
import { Dialog } from "./dialog.js";
import { button, checkbox, count, element, field, fill, say, table } from "./dom.js";
import { indent, member, syntaxError } from "./json.js";
import { inform } from "./notice.js";
import { formatFields } from "./ruleformat.js";
import { rulePath } from "./rulepaths.js";

const examples = {
  schema: '{"type": "object", "required": ["port"], "properties": {"port": {"type": "integer"}}}',
  cel: "new.replicas >= 1 && new.replicas <= 10",
};

function trialResult(trial, { cel, checks = [] }) {
  const partly = /\b(old|oldText|oldBytes|op|caller)\b/.test([cel, ...checks.map((check) => check.cel)].join(" "));
  const summary = trial.judged === 0 ? "No existing node matches these paths." : `${count(trial.judged, "node")} validated, ${trial.refused.toLocaleString("en")} would be refused.`;
  return [say(trial.judged === 0 || trial.refused > 0 || partly ? "warning" : "good", summary),
    say("quiet", "Each node was validated with its current data."),
    partly && say("warning", "The dry run does not know who has written a node, or its earlier data. " +
      "It leaves out the refusals that depend on them. Audit mode shows what the rule says of real writes."),
    !trial.complete && say("warning", "The dry run has stopped at its limit. “grove validator scan” validates all nodes."),
    trial.private > 0 && say("warning", `You may not read ${count(trial.private, "node")}, which the dry run leaves out. Below those, it validates only what your roles name.`),
    ...(trial.advice ?? []).map((text) => say("warning", text)),
    trial.findings.length > 0 && element("div", { class: "scrolls" }, table(["node", "reason"], trial.findings.map((finding) => [element("code", {}, finding.path), finding.reason]))),
    trial.refused > trial.findings.length && say("quiet", `These are the first ${trial.findings.length}.`)];
}

/** Returns the value of a key as JSON, without the escapes in which the server stores <, > and &. @param {string} data @param {string} key */
const jsonOf = (data, key) => member(data, key).replace(/\\(u003c|u003e|u0026|\\)/g, (all, code) => (code === "\\" ? all : JSON.parse(`"${all}"`)));

/** Reads an installed rule. Its schema stays text, so that long numbers do not change. */
async function readRule(name) {
  const { data, stat } = await api.get("node", { path: rulePath(name), sync: true }), schema = jsonOf(data, "schema");
  return { mode: "enforce", ...JSON.parse(data), name, schema: indent(schema) ?? schema, mzxid: stat.mzxid, data };
}

const hiddenKeys = ["before", "previous", "edition", "strict", "level7_reads", "reads_chosen"]; // the server sets them

/** Returns the keys of a stored rule that its author has set, with their values as JSON. @param {string} data */
function keysOf(data) {
  return Object.fromEntries(Object.keys(JSON.parse(data)).filter((key) => !hiddenKeys.includes(key)).map((key) => [key, jsonOf(data, key)]));
}

/** Shows a rule, or the keys in which the next version differs from it. @param {object} now @param {object} [next] both from keysOf */
function keyTable(now, next = undefined) {
  const keys = Object.keys({ ...now, ...next }).filter((key) => now[key] !== next?.[key]), cell = (keyed, key) => element("code", {}, keyed[key] ?? "–");
  return element("div", { class: "scrolls" }, table(["key", "now", ...next ? ["afterwards"] : []], keys.map((key) => [key, cell(now, key), next && cell(next, key)].filter(Boolean))));
}

/**
 * Shows a rule and asks before it changes the rule as it was shown. The user can try the rule first.
 * @param {string} name @param {string} title @param {string} action @param {string} text
 * @param {{mode: string} | {rollback: true} | null} change null removes the rule
 */
export function askAboutRule(name, title, action, text, change) {
  const trial = element("div"), dialog = new Dialog(title, action, say("", text), { danger: !change || change.mode === "off", wide: true });
  const attempt = async () => fill(trial, trialResult(await api.compute("validators/try", { name, rollback: change.rollback }), await readRule(name)));
  if (change && change.mode !== "off") dialog.primary.before(button("Try on present nodes", () => dialog.attempt(attempt)));
  return dialog.review(async () => {
    const rule = await readRule(name), now = keysOf(rule.data);
    const earlier = { ...keysOf(member(rule.data, "before") || rule.data), ...rule.previous && { module: JSON.stringify(rule.previous) } };
    dialog.show(action, keyTable(now, change?.rollback && earlier), fill(trial));
    return { mzxid: rule.mzxid };
  }, ({ mzxid }) => (change ? dialog.writer.put("validators", { name, mzxid, ...change })
    : dialog.writer.transact([{ op: "check", path: rulePath(name), mzxid }, { op: "delete", path: rulePath(name) }])));
}

const ownKeys = ["paths", "exclude", "schema", "cel", "message", "checks", "params", "format", "descriptors", "message_type", "mode"];

/** Shows the keys of a rule that the dialog has no field for, including those of later releases. */
function keptKeys(rule) {
  const kept = Object.entries(keysOf(rule.data)).filter(([key]) => !ownKeys.includes(key));
  return kept.length > 0 && say("kept", "Saving keeps ", element("code", {}, kept.map(([key, value]) => `${key}: ${value}`).join(", ")), ".");
}

/** The server stores the expression beside a schema as a list with one check. This returns the rule as its author has typed it. */
function withPlainExpression(rule) {
  const { cel, message, ...others } = rule.checks?.[0] ?? {};
  return rule.schema && rule.checks?.length === 1 && Object.keys(others).length === 0 ? { ...rule, cel, message, checks: [] } : rule;
}

function parseChecks(text) {
  if (text.trim() && syntaxError(text)) throw new Error('The expressions must be a list in JSON, such as [{"cel": "new.replicas >= 1", "message": "too few"}].');
  return JSON.parse(text.trim() || "[]");
}

/**
 * Opens the dialog for a new rule, or for an installed one from the list. The promise says whether it was saved.
 * With a space, the name of a new rule begins with that of the space.
 */
export async function editRule({ name = "", outdated, upgradable }, anonymous = false, space = undefined) {
  const old = name ? withPlainExpression(await readRule(name)) : null, action = old ? `Save in mode ${old.mode}` : "Install in audit mode";
  const code = (label, key, value = "") => {
    const made = Object.assign(new Code(label, key, () => key !== "cel"), { value });
    made.input.placeholder = examples[key] ? `such as ${examples[key]}` : "";
    return [say("label", label), made.view];
  };
  const format = formatFields(old);
  const dialog = new Dialog(old ? `Rule ${name}` : "New rule", action, [
    element("div", { class: "pair" }, field("Name", "name", { required: true, value: space ? `${space.name}:` : name, readonly: !!old, autofocus: !old }),
      field("Paths, one pattern on a line", "paths", { rows: 2, required: true, value: old?.paths.join("\n"), placeholder: `${space?.path ?? "/config"}/**` })),
    field("Excluded paths, such as locks and markers (optional)", "exclude", { rows: 2, value: old?.exclude?.join("\n") }),
    code("JSON Schema; optional beside an expression", "schema", old?.schema),
    old?.checks?.length > 0 ? code("Expressions and their messages, as JSON", "checks", JSON.stringify(old.checks, null, 2))
      : [code("CEL expression; optional beside a schema", "cel", old?.cel), field("Message when the expression is false (optional)", "message", { value: old?.message })],
    format.view, field("Node with parameters for expressions (optional)", "params", { value: old?.params, placeholder: "/limits/{2}" }), old && keptKeys(old),
    (outdated || upgradable) && say("warning", "Saving also makes this older rule work like a new rule, so try it first."),
    checkbox("Accept a rule that checks less than it seems to (allow_weak)", "allow_weak"),
    say("quiet", { enforce: "This rule is enforced, so a change applies to writes at once.", off: "This rule is off, and stays off.",
      warn: "The server accepts every write, and warns of those that break the rule." }[old?.mode] ??
      "In audit mode the server accepts every write, and lists those that the rule would refuse."),
    anonymous && say("warning", "You are not logged in, so every client can change this rule."),
  ], { wide: true });
  const first = Object.fromEntries(ownKeys.map((key) => [key, dialog.field(key)?.value]));
  const read = (key, parse = String) => (dialog.field(key)?.value === first[key] && old?.[key]) || parse(dialog.field(key)?.value ?? ""); // a field can alter a text
  const rule = async () => {
    const [schema, cel, message, params] = ["schema", "cel", "message", "params"].map((key) => read(key, (text) => (text.trim() ? text : "")));
    const expressions = schema && cel ? { checks: [{ cel, message }] } : { cel, message, checks: read("checks", parseChecks) };
    return {
      name: dialog.field("name").value, paths: read("paths", lines), exclude: read("exclude", lines), schema, params, ...expressions,
      ...await format.keys(), allow_weak: dialog.field("allow_weak").checked,
    };
  };
  const attempt = async () => {
    fill(dialog.result);
    const tried = await rule();
    fill(dialog.result, trialResult(await api.compute("validators/try", tried), tried));
    dialog.result.scrollIntoView();
  };
  dialog.primary.before(button("Try on present nodes", () => dialog.attempt(attempt)));
  dialog.form.addEventListener("input", () => fill(dialog.result));
  return dialog.run(async () => {
    const saved = await rule();
    await (old ? dialog.writer.put("validators", { ...saved, mzxid: old.mzxid }) : dialog.writer.post("validators", saved));
    inform(`The rule ${saved.name} is saved in mode ${old?.mode ?? "audit"}.`);
  });
}
