// The view of the spaces, each with its use of its limits.

import { choose, Listing, parseSize, report } from "./access.js";
import * as api from "./api.js";
import { Dialog } from "./dialog.js";
import { bytes, checkbox, element, field, nodeLink, number, say } from "./dom.js";
import { remove, saveChange } from "./guarded.js";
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

async function addSpace() {
  const owners = await choose("Owners", "users", ({ name, space }) => !space && !name.includes("/"));
  return new Dialog("New space", "Add", [field("Name", "name", { required: true, autofocus: true }), field("Path", "path", { required: true }), owners.view,
    settingFields({ weight: 1 }), say("quiet", "Clients without a role lose the nodes at this path at once.")]).run(async (dialog) => {
    const name = dialog.field("name").value, role = `${name}.owner`, notes = owners.chosen.size > 0 ? [] : [`Give its owners the role ${role}.`];
    const added = await dialog.writer.post("spaces", { name, path: dialog.field("path").value, ...settingsIn(dialog) });
    for (const owner of owners.chosen) {
      await dialog.writer.change("users", { name: owner }, { roles: [role] }).catch((error) => notes.push(`Give ${owner} the role ${role}, which ${error.unknown ? "may have" : "has"} failed: ${error.message}.`));
    }
    report([`Added ${name}.`, ...notes].join(" "), added);
  });
}

async function editSpace(name) {
  const space = await api.get("spaces", { name }), valuesOf = (one) => ({ max_nodes: 0, max_bytes: 0, ...one });
  return new Dialog(`Edit ${name}`, "Save", settingFields(space)).run((dialog) => saveChange(dialog.writer, "spaces", space, valuesOf, settingsIn(dialog)));
}

const removeSpace = (name) => remove("spaces", name, "Its nodes stay, and only their ACLs protect them.", checkbox("Remove it even if it has nodes or rules", "force"),
  "Every user can then read and change its nodes that have the usual, open ACL. Delete the nodes or set their ACLs first.");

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
    ["name", "path", "nodes", "size", "other limits", "writes per second", "weight", ""], (space) => row(space, caller)),
};
