// The view of the spaces, each with its use of its limits.

import { Listing, parseSize, report } from "./access.js";
import * as api from "./api.js";
import { Dialog } from "./dialog.js";
import { bytes, checkbox, element, field, nodeLink, number, say, table } from "./dom.js";
import { gauge, useList, uses } from "./uses.js";

const spaces = new Listing("spaces");

/** Writes a size so that parseSize reads exactly the same. */
function sizeText(size) {
  const power = [3, 2, 1].find((one) => size % 1024 ** one === 0);
  return power ? `${size / 1024 ** power}${"KMG"[power - 1]}iB` : String(size);
}

const settingFields = ({ weight, max_nodes: nodes, max_bytes: size }) => [
  field("Maximum number of nodes; empty for no limit", "nodes", { type: "number", min: 0, value: nodes ?? "" }),
  field("Maximum size of data, names and ACLs; empty for no limit", "bytes", { placeholder: "such as 10MiB", value: size ? sizeText(size) : "" }),
  field("Weight: its share of the writes, relative to other spaces", "weight", { type: "number", min: 1, max: 1000, required: true, value: weight })];

const settingsIn = (dialog) => ({
  max_nodes: Number(dialog.field("nodes").value), max_bytes: parseSize(dialog.field("bytes").value || "0"), weight: Number(dialog.field("weight").value),
});

function addSpace() {
  return new Dialog("New space", "Add", [field("Name", "name", { required: true, autofocus: true }), field("Path", "path", { required: true }), settingFields({ weight: 1 }),
    say("quiet", "Clients without a role lose the nodes at this path at once.")]).run(async (dialog) => {
    const name = dialog.field("name").value;
    report(`Added ${name}. Give its owners the role ${name}.owner.`, await api.post("spaces", { name, path: dialog.field("path").value, ...settingsIn(dialog) }));
  });
}

async function editSpace(name) {
  return new Dialog(`Edit ${name}`, "Save", settingFields(await api.get("spaces", { name })))
    .run(async (dialog) => report(`Changed ${name}.`, await api.change("spaces", name, settingsIn(dialog))));
}

function removeSpace(name) {
  return new Dialog(`Remove ${name}?`, "Remove", [say("", "Its roles are removed too. Its nodes stay, and only their ACLs protect them."),
    checkbox("Remove it even if it has nodes", "force")], { danger: true })
    .run(async (dialog) => report(`Removed ${name}.`, await api.remove("spaces", { name, force: dialog.field("force").checked })));
}

/** Shows the uses of a space that have no column. */
function otherUses({ name }) {
  if (uses.error) return element("span", { class: "error" }, uses.error.message);
  return useList((uses.value ?? []).filter(({ space, resource }) => space === name && resource !== "nodes" && resource !== "node_bytes"));
}

const useCells = (space) => space.hides_use ? ["hidden", "hidden", "", "hidden"] : [gauge(space.nodes ?? 0, space.max_nodes, number), gauge(space.bytes ?? 0, space.max_bytes, bytes),
  otherUses(space), `${number(space.write_rate ?? 0)} (${bytes(space.byte_rate ?? 0)})`];

const row = (space, caller) => [space.name, nodeLink(space.path), ...useCells(space), number(space.weight), caller.super && element("span", { class: "buttons" },
    spaces.action("Edit", space.name, () => editSpace(space.name)), spaces.action("Remove", space.name, () => removeSpace(space.name), "small danger"))];

export const spacesView = {
  polls: [spaces.poll, uses],
  draw: (caller) => spaces.show(caller, "A space is the subtree of a team, with quotas and a share of the writes. Its owners manage its roles.",
    caller.super && spaces.action("New space", "", addSpace, "primary"),
    (all) => table(["name", "path", "nodes", "size", "other limits", "writes per second", "weight", ""], all.map((space) => row(space, caller)))),
};
