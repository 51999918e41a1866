// The dialogs for a whole subtree: delete, copy, move, revert, export and import. Each shows what it would do before it does it.

import * as api from "./api.js";
import { base64Of, difference, download } from "./data.js";
import { Dialog } from "./dialog.js";
import { badge, button, bytes, checkbox, cleanPath, count, element, field, parentOf, say, zxidText } from "./dom.js";
import { holders, isOfContender } from "./holders.js";
import { lines } from "./json.js";
import { deleteKey, isLock, keysAt } from "./keys.js";
import { inform } from "./notice.js";

const mostListed = 200; // lines of a preview that have details
const mostDeleted = 65_536; // nodes that the server deletes in one transaction
const mostFile = 4 << 20; // bytes of a file that the server imports

/**
 * Lists the items of a preview, the grave ones first. Beyond the first lines, it names an item in plain text if name gives one.
 * @template T @param {T[]} items @param {(item: T) => boolean} isGrave @param {(item: T) => any} line @param {(item: T) => string | false} name
 */
function preview(items, isGrave, line, name) {
  const sorted = items.toSorted((a, b) => isGrave(b) - isGrave(a)), named = sorted.slice(mostListed).map(name).filter(Boolean), rest = items.length - mostListed - named.length;
  return element("ul", { class: "preview", tabindex: "0" }, sorted.slice(0, mostListed).map((item) => element("li", {}, line(item))),
    named.length > 0 && element("li", { class: "rest" }, named.join("\n")), rest > 0 && element("li", { class: "quiet" }, `and ${count(rest, "more new node")}`));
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
async function deletion({ paths, ephemerals, hidden }, { key, keys, more }) {
  const near = ephemerals.size + hidden > 0 ? await holders(parentOf(paths[0]).slice(0, -1)) : [], byLock = Map.groupBy(near.filter((one) => one.node), (one) => one.path);
  const held = new Set(paths.filter((path) => byLock.get(parentOf(path))?.some((one) => isOfContender(path, one.node))));
  for (const one of held) ephemerals.add(one);
  for (const one of keys) if (one.lease) ephemerals.add(one.path);
  const [holder] = held, [ephemeral] = ephemerals, lock = keys.find(isLock);
  const mark = (one) => (ephemerals.has(one) ? [" ", badge("warning", held.has(one) ? "holds a lock" : "ephemeral")] : "");
  return [(key === "" || keys.length > 0) && say("warning", key === "" && "This node holds etcd's keys. ", `Clients of etcd lose ${more ? "at least " : ""}${count(keys.length, "key")}.`,
    lock && ` ${lock.key} belongs to a lock or an election: another client can then win while the holder still works.`),
    ephemeral && say("warning", `Running clients own ${count(ephemerals.size, "ephemeral node")} here, such as ${ephemeral}.`,
      holder && ` ${holder} holds a lock: another client can then take it while the holder still works.`,
      held.has(paths[0]) && " The holder can have further nodes, which keep the lock. To delete them all, click Release in Locks."),
    hidden > 0 && say("warning", `You may not read ${count(hidden, "node")} here. The list lacks what is below, which would be deleted too.`),
    preview(paths, (one) => ephemerals.has(one), (one) => [one, mark(one)], (one) => one)];
}

/** Deletes a node and all below it, if they are still as the preview has shown them. */
export function deleteTree(path) {
  const dialog = new Dialog(`Delete ${path}?`, "Preview", [], { danger: true, wide: true });
  return dialog.review(async () => {
    const all = await survey(path), etcd = await keysAt(path), alone = etcd.keys[0]?.path === path;
    const onlyKey = () => {
      dialog.close(false);
      deleteKey(etcd.key);
    };
    dialog.show(`Delete ${count(all.paths.length, "node")}`, await deletion(all, etcd), alone && all.paths.length > 1 && button("Delete only this key", onlyKey));
    return all;
  }, async ({ stat, zxid, paths }) => {
    const ops = [{ op: "check", path, mzxid: stat.mzxid }, { op: "check", path, unchanged_since: zxid }, { op: "delete_tree", path }];
    await dialog.writer.transact(ops);
    inform(`Deleted ${count(paths.length, "node")}.`);
  });
}

/** Shows a step of a plan, with the data that it overwrites. */
function stepLine(step) {
  return [badge(step.do === "create" ? "good" : "warning", step.do), " ", step.path, step.note && element("span", { class: "quiet" }, `: ${step.note}`),
    step.before !== undefined && difference(step.before, step.after)];
}

const hiddenBox = (label, name) => Object.assign(checkbox(label, name), { hidden: true });

/** Returns the fields that planAndWrite reads. A hidden box appears when a preview needs it. */
const writeOptions = (overwrites = true) => [overwrites && checkbox("Overwrite nodes that exist", "overwrite"), checkbox("Allow new readers", "readers"),
  hiddenBox("Allow several transactions", "split"), hiddenBox("Revert only this part", "partial")];

/** Names the checkboxes in a message that names the options of the API. */
const inLabels = (text) => text.replace("allow_new_readers", "“Allow new readers”").replace("the option split", "the option “Allow several transactions”")
  .replace("the option partial", "the option “Revert only this part”");

/** Says which changes of a transaction a revert leaves as they are. revertAll(root) reverts the whole transaction instead. */
function leftOut({ changes, omitted = 0, hidden, root }, revertAll) {
  return element("div", { class: "left-out" }, say("warning", "The transaction has also changed other nodes. This revert leaves those changes as they are:"),
    element("ul", {}, (changes ?? []).map(({ kind, path }) => element("li", {}, `${kind} `, element("code", {}, path))),
      omitted > 0 && element("li", {}, count(omitted, "more change")), hidden && element("li", {}, "changes of nodes that you may not read")),
    root && button("Revert the whole transaction", () => revertAll(root)));
}

/** Runs a dialog whose button first previews a plan and then carries out exactly that plan. send(options) returns the plan. */
function planAndWrite(dialog, verb, send, revertAll = undefined) {
  let shown = null; // the plan in the dialog
  dialog.form.addEventListener("input", () => {
    shown = null;
    dialog.show("Preview");
  });
  return dialog.run(async () => {
    const reviewed = shown, ticked = (name) => dialog.field(name)?.checked || undefined;
    const options = { overwrite: ticked("overwrite"), allow_new_readers: ticked("readers"), split: ticked("split"), partial: ticked("partial") };
    let refusal = null;
    shown = null;
    if (reviewed) {
      refusal = await send({ ...options, fingerprint: reviewed.fingerprint }).then(() => null, (error) => error);
      if (!refusal) return inform(`${verb}: ${count(reviewed.steps.length, "change")} made.`);
    }
    dialog.show("Preview");
    if (refusal && (refusal.name !== "BadVersion" || !dialog.element.open)) throw refusal;
    const plan = await send({ ...options, dry_run: true }).catch((error) => { throw refusal ?? error; });
    const isGrave = (step) => step.do !== "create", grave = plan.steps.filter(isGrave).length;
    const moved = verb === "Move" ? plan.steps.filter((step) => step.do === "create").length : 0;
    for (const step of plan.steps) if (moved > 1 && step.do === "delete") step.note ??= `also the ${count(moved - 1, "node")} below it`;
    const sum = moved > 0 ? `${count(moved, "node")} to create at the new path, and to delete at the old path`
      : [`${count(plan.steps.length, "change")} to make`, grave > 0 && `, ${grave.toLocaleString("en")} of them to nodes that exist`];
    shown = plan.problem || plan.steps.length === 0 ? null : plan;
    if (plan.problem?.includes("the option split")) dialog.field("split").parentElement.hidden = false;
    if (plan.left_out) dialog.field("partial").parentElement.hidden = false;
    dialog.show(shown ? verb : "Preview", say("", sum), plan.left_out && leftOut(plan.left_out, revertAll),
      options.split && say("warning", "A change in several transactions can stop halfway."),
      (plan.warnings ?? []).map((warning) => say("warning", warning)), plan.problem && say("error", inLabels(plan.problem)),
      plan.steps.length > 0 && preview(plan.steps, isGrave, stepLine, (step) => isGrave(step) && `${step.do} ${step.path}`));
    if (refusal) throw new Error(`${refusal.message}. This is the new preview.`);
    return false;
  });
}

/** Copies or moves a subtree to another path. The promise has that path, or "". */
export async function copyTree(from, move = false) {
  const verb = move ? "Move" : "Copy", dialog = new Dialog(`${verb} ${from}`, "Preview", [
    field("New path", "to", { required: true, autofocus: true, value: move ? from : `${from}-copy` }), writeOptions(!move),
    say("quiet", move ? "One transaction deletes this node and all below it, and creates them at the new path with their data and permissions."
      : "New nodes get the data and the permissions of their originals. Nodes that exist get only the data. Nodes that only the new path has stay.", " Missing parents are created."),
  ], { wide: true });
  const to = () => cleanPath(dialog.field("to").value);
  const send = (options) => dialog.writer.post("copy", { from, to: to(), move: move || undefined, parents: true, ...options });
  return await planAndWrite(dialog, verb, send) ? to() : "";
}

/** Undoes what a transaction has done to a subtree. @param {string} path @param {number} zxid */
export function revert(path, zxid) {
  const dialog = new Dialog(`Revert ${zxidText(zxid)} in ${path}?`, "Preview", writeOptions(false), { wide: true });
  let root = path;
  const revertAll = (wider) => {
    root = wider;
    dialog.retitle(`Revert ${zxidText(zxid)} in ${root}?`);
    dialog.field("partial").checked = false;
    dialog.field("partial").parentElement.hidden = true;
    dialog.form.dispatchEvent(new Event("input")); // the plan in the dialog is outdated
    dialog.form.requestSubmit();
  };
  const done = planAndWrite(dialog, "Revert", (options) => dialog.writer.post("revert", { path: root, zxid, ...options }), revertAll);
  dialog.form.requestSubmit();
  return done;
}

/** Imports a file of an export. */
export function importTree() {
  const dialog = new Dialog("Import", "Preview", [
    field("A file of Export or of “grove export”, in YAML or JSON", "file", { type: "file", required: true }),
    writeOptions(),
    say("quiet", "The nodes get the paths that the file has. New nodes for which it has no permissions get those of their parent. " +
      "Missing parents get the permissions of a private node in the file, or else those of the node above them."),
  ], { wide: true });
  return planAndWrite(dialog, "Import", async (options) => {
    const [file] = dialog.field("file").files;
    if (file.size > mostFile) throw new Error(`The file has more than ${bytes(mostFile)}. Use “grove import”.`);
    return dialog.writer.post("import", { data_base64: base64Of(new Uint8Array(await file.arrayBuffer())), ...options }); // the server finds the encoding
  });
}

/** Shows the beginning of the export of a subtree, and downloads it. */
export function exportTree(path) {
  const dialog = new Dialog(`Export ${path}`, "Preview", [checkbox("As JSON instead of YAML", "json"), checkbox("Leave out the permissions", "open")], { wide: true, writes: false });
  return dialog.review(async () => {
    const format = dialog.field("json").checked ? "json" : "yaml", got = await api.get("export", { path, format, without_acl: dialog.field("open").checked });
    const head = got.file.slice(0, 20_000).trimEnd().split("\n").slice(0, mostListed).join("\n");
    dialog.show("Download", say("", `${count(got.nodes, "node")}, ${bytes(new Blob([got.file]).size)}`, head.length < got.file.trimEnd().length && ". The file begins so:"),
      element("pre", { class: "numbered", tabindex: "0" }, lines(head, format === "json")),
      Boolean(got.warning) && say("warning", got.warning),
      got.ephemerals > 0 && say("warning", `The file leaves out ${count(got.ephemerals, "ephemeral node")}.`));
    return { name: `${path.split("/").at(-1) || "grove"}.${format}`, file: got.file };
  }, async ({ name, file }) => download(name, file));
}
