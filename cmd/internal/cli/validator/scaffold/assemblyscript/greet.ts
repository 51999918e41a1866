/* Greet is a validator that accepts only data that begins with a given word. README.md explains how to use it. */
import { Bytes, Kind, Op, Refusal, configure, declareModule, judgeEach, lines, refuse } from "./grove";

export { grove_abi_v1, grove_alloc, grove_validate, grove_configure, grove_declare } from "./grove";

declareModule({
  name: "greet",
  version: "0.1.0",
  description: "Accepts only data that begins with a given word.",
  reads: "none", // with old, it sees the nodes that a write changes; with tree, all nodes
  kinds: ["create", "set"],
  settingsSchema: `{"type": "string", "description": "Lines such as: word hello"}`,
});

/** The beginning that data must have. The settings replace it. */
let word = Bytes.of("hello");

/** Reads the settings when the module starts. If it returns a refusal, the server refuses the rule. */
configure((settings: Bytes): Refusal | null => {
  const list = lines(settings);
  for (let i = 0; i < list.length; i++) {
    if (!list[i].key.is("word") || list[i].value.size == 0) {
      return refuse("the settings must have lines such as: word hello");
    }
    word = list[i].value.keep();
  }
  return null;
});

/** Returns the reason to refuse an operation, or null to accept it. */
judgeEach((op: Op): Refusal | null => {
  if ((op.creates() || op.kind == Kind.SET_DATA) && !op.data.startsWith(word)) {
    return refuse(op.path.toString() + ": must begin with " + word.toString());
  }
  return null;
});
