// The dialogs for a whole subtree: delete, copy, export and import. Each shows what it would do before it does it.

import * as api from "./api.js";
import { difference } from "./data.js";
import { Dialog } from "./dialog.js";
import { badge, bytes, checkbox, count, element, field, say } from "./dom.js";
import { lines } from "./json.js";
import { inform } from "./notice.js";

const mostListed = 200; // lines of a preview
const mostDeleted = 65_536; // nodes that the server deletes in one transaction
const mostFile = 4 << 20; // bytes of a file that the server imports

/** Lists the first lines of a preview. */
function preview(items, line) {
  return element("ul", { class: "preview", tabindex: "0" }, items.slice(0, mostListed).map((item) => element("li", {}, line(item))),
    items.length > mostListed && element("li", { class: "quiet" }, `and ${(items.length - mostListed).toLocaleString("en")} more`));
}

/** Reads the paths of a subtree, those of its ephemeral nodes, and the zxid at which the reading began. */
async function survey(path) {
  const { stat } = await api.get("node", { path, sync: true }), all = { paths: [], ephemerals: new Set(), hidden: 0, stat, zxid: 0 };
  for (let after; ;) {
    const page = await api.get("search", { path, after, limit: 5000, leases: true });
    all.paths.push(...page.matches.map((match) => match.path));
    for (const match of page.matches) if (match.ephemeral) all.ephemerals.add(match.path);
    all.hidden += page.private;
    all.zxid ||= page.zxid;
    if (all.paths.length > mostDeleted) {
      throw new Error(`The subtree has more than ${count(mostDeleted, "node")}. Use “grove delete --recursive”.`);
    }
    if (!page.next) return all;
    after = page.next;
  }
}

/** Shows the nodes that a delete would remove, and warns of those that clients rely on. */
async function deletion({ paths, ephemerals, hidden }) {
  const locks = ephemerals.size > 0 ? (await api.get("locks")).locks : [];
  const holders = new Set(locks.flatMap((lock) => lock.contenders.filter((one) => one.holds && ephemerals.has(one.node)).map((one) => one.node)));
  const [holder] = holders, [ephemeral] = ephemerals;
  return [preview(paths, (one) => [one, ephemerals.has(one) && [" ", badge("warning", holders.has(one) ? "holds a lock" : "ephemeral")]]),
    ephemeral && say("warning", `Running clients own ${count(ephemerals.size, "ephemeral node")} here, such as ${ephemeral}.`,
      holder && ` ${holder} holds a lock: another client can then take it while the holder still works.`),
    hidden > 0 && say("warning", `You may not read ${count(hidden, "node")} here. The list lacks what is below, which would be deleted too.`)];
}

/** Deletes a node and all below it, if they are still as the preview has shown them. */
export function deleteTree(path) {
  const dialog = new Dialog(`Delete ${path}?`, "Preview", [], { danger: true, wide: true });
  let seen = null;
  const look = async () => {
    seen = null;
    dialog.show("Preview", say("quiet", "Reading the nodes …"));
    const all = await survey(path).finally(() => dialog.show("Preview"));
    dialog.show(`Delete ${count(all.paths.length, "node")}`, await deletion(all));
    seen = all;
  };
  const done = dialog.run(async () => {
    if (!seen) return look().then(() => false);
    const { stat, zxid, paths } = seen;
    try {
      await api.transact([{ op: "check", path, mzxid: stat.mzxid }, { op: "check", path, unchanged_since: zxid }, { op: "delete_tree", path }],
        paths.length === 1 && (() => api.remove("node", { path, version: stat.version })));
    } catch (error) {
      if (error.name !== "BadVersion") throw error;
      await look();
      throw new Error("The nodes have changed since the preview, so nothing is deleted. This is the new list.");
    }
    inform(`Deleted ${count(paths.length, "node")}.`);
  });
  dialog.attempt(look);
  return done;
}

/** Shows a step of a plan, with the data that it overwrites. */
function stepLine(step) {
  return [badge(step.do === "create" ? "good" : "warning", step.do), " ", step.path, step.note && element("span", { class: "quiet" }, `: ${step.note}`),
    step.before !== undefined && difference(step.before, step.after)];
}

/** Returns the fields that planAndWrite reads. */
const writeOptions = () => [checkbox("Overwrite nodes that exist", "overwrite"), checkbox("Allow new readers", "readers")];

/** Runs a dialog whose button first previews a plan and then carries out exactly that plan. send(options) returns the plan. */
function planAndWrite(dialog, verb, send) {
  let shown = null, edits = 0; // shown is the fingerprint of the plan in the dialog
  dialog.form.addEventListener("input", () => {
    shown = null;
    edits++;
    dialog.show("Preview");
  });
  return dialog.run(async () => {
    const fingerprint = shown, began = edits;
    const options = { overwrite: dialog.field("overwrite").checked, allow_new_readers: dialog.field("readers").checked || undefined };
    let refusal = null;
    shown = null;
    dialog.show("Preview");
    if (fingerprint) {
      try {
        inform(`${verb}: ${count((await send({ ...options, fingerprint })).steps.length, "change")} made.`);
        return true;
      } catch (error) {
        if (error.name !== "BadVersion" || edits !== began || !dialog.element.open) throw error;
        refusal = error;
      }
    }
    const plan = await send({ ...options, dry_run: true }).catch((error) => { throw refusal ?? error; });
    if (edits === began) {
      shown = plan.problem || plan.steps.length === 0 ? null : plan.fingerprint;
      dialog.show(shown ? verb : "Preview", say("", `${count(plan.steps.length, "change")} to make`), plan.steps.length > 0 && preview(plan.steps, stepLine),
        (plan.warnings ?? []).slice(0, 10).map((warning) => say("warning", warning)), plan.problem && say("error", plan.problem.replace("allow_new_readers", "“Allow new readers”")));
    }
    if (refusal) throw new Error(`${refusal.message}. This is the new preview.`);
    return false;
  });
}

/** Copies a subtree to another path. The promise has that path, or "". */
export async function copyTree(from) {
  const dialog = new Dialog(`Copy ${from}`, "Preview", [
    field("New path", "to", { required: true, autofocus: true, value: `${from}-copy` }), writeOptions(),
    say("quiet", "New nodes get the data and the permissions of their originals. Nodes that exist get only the data."),
  ], { wide: true });
  const to = () => dialog.field("to").value;
  const send = (options) => api.post("copy", { from, to: to(), ...options });
  return await planAndWrite(dialog, "Copy", send) ? to() : "";
}

/** Reads a file as base64, so that the server sees its encoding. */
async function base64Of(file) {
  if (file.size > mostFile) throw new Error(`The file has more than ${bytes(mostFile)}. Use “grove import”.`);
  return btoa(Array.from(new Uint8Array(await file.arrayBuffer()), (byte) => String.fromCharCode(byte)).join(""));
}

/** Imports a file of an export. */
export function importTree() {
  const dialog = new Dialog("Import", "Preview", [
    field("A file of Export or of “grove export”, in YAML or JSON", "file", { type: "file", required: true }),
    writeOptions(),
    say("quiet", "The nodes get the paths that the file has. New nodes for which it has no permissions get those of their parent. " +
      "Missing parents get the permissions of a private node in the file, or else those of the node above them."),
  ], { wide: true });
  return planAndWrite(dialog, "Import", async (options) =>
    api.post("import", { data_base64: await base64Of(dialog.field("file").files[0]), ...options }));
}

/** Shows the beginning of the export of a subtree, and downloads it. */
export function exportTree(path) {
  const dialog = new Dialog(`Export ${path}`, "Preview", [checkbox("As JSON instead of YAML", "json"), checkbox("Leave out the permissions", "open")], { wide: true });
  const options = () => ({ path, format: dialog.field("json").checked ? "json" : "yaml", without_acl: dialog.field("open").checked });
  let ready = null;
  const look = async () => {
    ready = null;
    dialog.show("Preview");
    const wanted = options(), got = await api.get("export", wanted).catch((error) => error);
    if (JSON.stringify(wanted) !== JSON.stringify(options())) return look();
    if (got instanceof Error) throw got;
    ready = new File([got.file], `${path.split("/").at(-1) || "grove"}.${wanted.format}`, { type: "application/octet-stream" });
    const head = got.file.slice(0, 20_000).trimEnd().split("\n").slice(0, mostListed).join("\n");
    dialog.show("Download", say("", `${count(got.nodes, "node")}, ${bytes(ready.size)}`, head.length < got.file.trimEnd().length && ". The file begins so:"),
      element("pre", { class: "numbered", tabindex: "0" }, lines(head, wanted.format === "json")),
      Boolean(got.warning) && say("warning", got.warning),
      got.ephemerals > 0 && say("warning", `The file leaves out ${count(got.ephemerals, "ephemeral node")}.`));
  };
  dialog.form.addEventListener("change", () => dialog.attempt(look));
  const done = dialog.run(async () => {
    if (!ready) return look().then(() => false);
    const address = URL.createObjectURL(ready);
    element("a", { href: address, download: ready.name }).click();
    setTimeout(() => URL.revokeObjectURL(address), 60_000);
  });
  dialog.attempt(look);
  return done;
}
