// The fields of a rule's dialog that say in which format the data is written.

import { element, field } from "./dom.js";

const formats = {
  "": "As the existing nodes have", json: "JSON", yaml: "YAML", "yaml-documents": "YAML with several documents, as a list",
  toml: "TOML", properties: "Java properties", protobuf: "Protobuf",
};

async function base64(file) {
  return btoa(Array.from(new Uint8Array(await file.arrayBuffer()), (byte) => String.fromCharCode(byte)).join(""));
}

/** Returns the fields for a new or an installed rule, and a function that reads them as keys of a request. */
export function formatFields(old) {
  const present = old ? old.format ?? "" : "json", labels = { ...formats, [present]: formats[present] ?? present };
  const type = field("Full name of the message", "message_type", { value: old?.message_type, placeholder: "shop.Service" });
  const set = field(old?.descriptors ? "Another descriptor set (optional)" : "Descriptor set, from protoc --include_imports -o", "descriptors", { type: "file" });
  const protobuf = element("div", { hidden: present !== "protobuf" }, element("div", { class: "pair" }, type, set));
  const choice = element("select", { name: "format", change: () => { protobuf.hidden = choice.value !== "protobuf"; } },
    Object.entries(labels).map(([value, label]) => element("option", { value, selected: value === present }, label)));
  const keys = async () => {
    if (choice.value !== "protobuf") return choice.value || present ? { format: choice.value } : {};
    const [file] = set.control.files;
    return { format: choice.value, message_type: type.control.value.trim(), descriptors: file ? await base64(file) : old?.descriptors };
  };
  return { view: element("div", {}, element("label", { class: "field" }, "Format of the data", choice), protobuf), keys };
}
