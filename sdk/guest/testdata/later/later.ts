// See main.go.
import { Bytes, childrenAfter, fill, getAfter, judge, params, Refusal, warn, Write } from "../../assemblyscript/grove";
export { grove_abi_v1, grove_alloc, grove_validate, grove_configure } from "../../assemblyscript/grove";

judge((write: Write): Refusal | null => {
  for (let i = 0; i < write.ops.length; i++) {
    const data = write.ops[i].data.toString();
    if (!data.endsWith("!")) fill(i, Bytes.of(data + "!"));
    const node = params(i);
    if (node !== null) warn(i, node.data.toString());
  }
  if (write.tree) {
    warn(0, getAfter(Bytes.of("/after")).data.toString());
    const names = childrenAfter(Bytes.of("/after"));
    if (names !== null) for (let i = 0; i < names.length; i++) warn(0, names[i].toString());
  }
  return null;
});
