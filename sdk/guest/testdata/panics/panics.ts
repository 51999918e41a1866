// See main.go.
import { judgeEach, logBytes, Op, Refusal } from "../../assemblyscript/grove";
export { grove_abi_v1, grove_alloc, grove_validate, grove_configure } from "../../assemblyscript/grove";

judgeEach((op: Op): Refusal | null => {
  logBytes(op.path);
  if (op.data.size < 4) throw new Error("the data is too short");
  return null;
});
