// The last component of the written path selects what the script does.
function broken(op) {
  return op.missing.field;
}
const kept = [];
const pattern = /a/g;
const recurse = () => recurse() + 1;
const probes = {
  broken: (op) => broken(op),
  eval: (op, write) => eval(op.data),
  limit: () => true,
  text: (op) => `<${op.data}> has ${op.data.length}`,
  bytes: (op) => `<${op.bytes}>`,
  json: (op) => `${JSON.parse(op.data).length} items`,
  state() {
    const fresh = kept.length === 0 && !globalThis.seen && !{}.seen && pattern.test("a");
    kept.push(new Uint8Array(4 << 20));
    globalThis.seen = Object.prototype.seen = true;
    return fresh;
  },
};
export const validate = (op, write) => probes[op.path.split("/").pop()](op, write);
