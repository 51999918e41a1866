// The dialogs for a whole subtree: delete, copy, export and import. Each shows what it would do before it does it.

import * as api from "./api.js";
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

/** Reads the paths of a subtree, and the zxid at which the reading began. */
async function survey(path) {
  const { stat } = await api.get("node", { path, sync: true }), all = { paths: [], hidden: 0, stat, zxid: 0 };
  for (let after; ;) {
    const page = await api.get("search", { path, after, limit: 5000 });
    all.paths.push(...page.matches.map((match) => match.path));
    all.hidden += page.private;
    all.zxid ||= page.zxid;
    if (all.paths.length > mostDeleted) {
      throw new Error(`The subtree has more than ${count(mostDeleted, "node")}. Use “grove delete --recursive”.`);
    }
    if (!page.next) return all;
    after = page.next;
  }
}

/** Deletes a node and all below it, if they are still as the preview has shown them. */
export function deleteTree(path) {
  const dialog = new Dialog(`Delete ${path}?`, "Preview", [], { danger: true, wide: true });
  let seen = null;
  const look = async () => {
    seen = null;
    dialog.show("Preview", say("quiet", "Reading the nodes …"));
    const all = await survey(path).finally(() => dialog.show("Preview"));
    dialog.show(`Delete ${count(all.paths.length, "node")}`, preview(all.paths, (one) => one),
      all.hidden > 0 && say("warning", `You may not read ${count(all.hidden, "node")} here. The list lacks what is below, which would be deleted too.`));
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

/** Runs a dialog whose button first previews a plan and then carries it out. send(dryRun) returns the plan. */
function planAndWrite(dialog, verb, send) {
  let shown = null, edits = 0;
  dialog.form.addEventListener("input", () => {
    shown = null;
    edits++;
    dialog.show("Preview");
  });
  return dialog.run(async () => {
    const before = shown, began = edits;
    shown = null;
    dialog.show("Preview");
    const plan = await send(true), steps = JSON.stringify(plan.steps);
    if (edits !== began || !dialog.element.open) return false;
    if (steps === before && !plan.problem) {
      inform(`${verb}: ${count((await send(false)).steps.length, "change")} made.`);
      return true;
    }
    shown = plan.problem || plan.steps.length === 0 ? null : steps;
    dialog.show(shown ? verb : "Preview",
      say(before ? "warning" : "", before && "The nodes have changed since the preview. ", `${count(plan.steps.length, "change")} to make`),
      plan.steps.length > 0 && preview(plan.steps, (step) => [badge(step.do === "create" ? "good" : "warning", step.do), " ", step.path]),
      (plan.warnings ?? []).slice(0, 10).map((warning) => say("warning", warning)), plan.problem && say("error", plan.problem));
    return false;
  });
}

/** Copies a subtree to another path. The promise has that path, or "". */
export async function copyTree(from) {
  const dialog = new Dialog(`Copy ${from}`, "Preview", [
    field("New path", "to", { required: true, autofocus: true, value: `${from}-copy` }), checkbox("Overwrite nodes that exist", "overwrite"),
    say("quiet", "The copies get the data and the permissions of their originals."),
  ], { wide: true });
  const to = () => dialog.field("to").value;
  const send = (dry) => api.post("copy", { from, to: to(), overwrite: dialog.field("overwrite").checked, dry_run: dry });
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
    checkbox("Overwrite nodes that exist", "overwrite"),
    say("quiet", "The nodes get the paths that the file has. New nodes for which it has no permissions are open to all."),
  ], { wide: true });
  return planAndWrite(dialog, "Import", async (dry) =>
    api.post("import", { data_base64: await base64Of(dialog.field("file").files[0]), overwrite: dialog.field("overwrite").checked, dry_run: dry }));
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
