// The dialog in which a user writes a schema or an expression, tries it on the present nodes, and installs it.

import * as api from "./api.js";
import { Code } from "./code.js";
import { Dialog } from "./dialog.js";
import { button, checkbox, count, element, field, fill, say, table } from "./dom.js";
import { indent, member } from "./json.js";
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

/** Reads an installed rule. Its schema stays text, so that long numbers do not change. */
async function readRule(name) {
  const { data, stat } = await api.get("node", { path: rulePath(name), sync: true }), schema = member(data, "schema");
  return { mode: "enforce", ...JSON.parse(data), name, schema: indent(schema) ?? schema, mzxid: stat.mzxid };
}

/** Opens the dialog that switches the mode of a rule. The user can try the rule first. */
export function switchMode(name, mode, action, text) {
  const dialog = new Dialog(`Switch ${name} to ${mode}?`, action, element("p", {}, text));
  const attempt = async () => fill(dialog.result, trialResult(await api.post("validators/try", { name }), await readRule(name)));
  dialog.primary.before(button("Try on present nodes", () => dialog.attempt(attempt)));
  return dialog.run(() => api.put("validators", { name, mode }));
}

const ownKeys = ["name", "paths", "exclude", "schema", "cel", "message", "checks", "params", "format", "descriptors", "message_type", "mode", "mzxid", "before", "previous"];

/** Shows the keys of a rule that the dialog has no field for, including those of later releases. */
function keptKeys(rule) {
  const kept = Object.entries(rule).filter(([key]) => !ownKeys.includes(key));
  return kept.length > 0 && say("kept", "Saving keeps ", element("code", {}, kept.map(([key, value]) => `${key}: ${JSON.stringify(value)}`).join(", ")), ".");
}

/**
 * Opens the dialog for a new rule, or for the installed one with a name. The promise says whether it was saved.
 * With a space, the name of a new rule begins with that of the space.
 */
export async function editRule(name, anonymous = false, space = undefined) {
  const old = name ? await readRule(name) : null, action = old ? `Save in mode ${old.mode}` : "Install in audit mode";
  const codes = { schema: new Code("JSON Schema", "schema", () => true), cel: new Code("CEL expression", "cel", () => false) };
  const message = field("Message for a refused client (optional)", "message", { value: old?.message });
  const checks = old?.checks && new Code("Expressions and their messages, as JSON", "checks", () => true);
  if (checks) checks.value = JSON.stringify(old.checks, null, 2);
  const parts = { schema: element("div", {}, codes.schema.view), cel: element("div", {}, !checks && codes.cel.view, !checks && message) }, tabs = {};
  const format = formatFields(old);
  let kind;
  const choose = (chosen) => {
    kind = chosen;
    for (const one of Object.keys(parts)) {
      parts[one].hidden = one !== kind;
      tabs[one].setAttribute("aria-pressed", String(one === kind));
    }
    fill(dialog.result);
  };
  for (const [one, label] of [["schema", "JSON Schema"], ["cel", "CEL"]]) {
    codes[one].value = old?.[one] ?? "";
    codes[one].input.placeholder = examples[one];
    tabs[one] = button(label, () => choose(one));
  }
  const dialog = new Dialog(old ? `Rule ${name}` : "New rule", action, [
    element("div", { class: "pair" }, field("Name", "name", { required: true, value: space ? `${space.name}:` : name, readonly: !!old, autofocus: !old }),
      field("Paths, one pattern on a line", "paths", { rows: 2, required: true, value: old?.paths.join("\n"), placeholder: `${space?.path ?? "/config"}/**` })),
    field("Excluded paths, such as locks and markers (optional)", "exclude", { rows: 2, value: old?.exclude?.join("\n") }),
    !old?.defaults && element("div", { class: "buttons tabs" }, tabs.schema, tabs.cel), parts.schema, parts.cel, checks?.view, format.view,
    field("Node with parameters for expressions (optional)", "params", { value: old?.params, placeholder: "/limits/{2}" }), old && keptKeys(old),
    checkbox("Accept a rule that checks less than it seems to (allow_weak)", "allow_weak"),
    say("quiet", old?.mode === "enforce" ? "This rule is enforced, so a change applies to writes at once."
      : old?.mode === "warn" ? "The server accepts every write, and warns of those that break the rule."
        : "In audit mode the server accepts every write, and lists those that the rule would refuse."),
    anonymous && say("warning", "You are not logged in, so every client can change this rule."),
  ], { wide: true });
  const patterns = (key) => dialog.field(key).value.split("\n").map((line) => line.trim()).filter(Boolean);
  const rule = async () => ({
    name: dialog.field("name").value, paths: patterns("paths"), exclude: patterns("exclude"),
    [kind]: codes[kind].value, message: kind === "cel" && !checks ? dialog.field("message").value : "",
    params: dialog.field("params").value, checks: JSON.parse(checks?.value.trim() || "[]"), ...await format.keys(),
    allow_weak: dialog.field("allow_weak").checked,
  });
  const attempt = async () => {
    fill(dialog.result);
    const tried = await rule();
    fill(dialog.result, trialResult(await api.post("validators/try", tried), tried));
  };
  dialog.primary.before(button("Try on present nodes", () => dialog.attempt(attempt)));
  dialog.form.addEventListener("input", () => fill(dialog.result));
  choose(old && !old.schema ? "cel" : "schema");
  return dialog.run(async () => {
    if (old && (await readRule(name)).mzxid !== old.mzxid) throw new Error("The rule has changed meanwhile, so nothing is saved. Copy your text, and open it again.");
    const saved = await rule();
    await (old ? api.put : api.post)("validators", saved);
    inform(`The rule ${saved.name} is saved in mode ${old?.mode ?? "audit"}.`);
  });
}
