rule: {space: /s}
cases:
# Only true accepts a write.
- {create: /s/eval, data: "true", expect: admit}
- {create: /s/eval, data: "false", expect: deny, reason: returned false}
- {create: /s/eval, data: "undefined", expect: deny, reason: but returned undefined}
- {create: /s/eval, data: "null", expect: deny, reason: but returned null}
- {create: /s/eval, data: "1", expect: deny, reason: but returned 1}
- {create: /s/eval, data: "''", expect: deny, reason: an empty string}
- {create: /s/eval, data: "({success: false})", expect: deny, reason: an object}
- {create: /s/eval, data: "'two\\n  lines'", expect: deny, reason: two lines}
- {create: /s/eval, data: "'中'.repeat(9999)", expect: deny, reason: 中中}
- {create: /s/eval, data: "op.self = op; console.log(op, 1n, Symbol()); true", expect: admit}
- {multi: [{create: /s/eval, data: "true"}, {create: /s/text, data: b}], expect: deny, reason: <b>}
- {multi: [{create: /s/eval, data: "try { write.ops.reverse() } catch {} true"}, {create: /s/text, data: b}], expect: deny, reason: <b>}
# Exceptions
- {create: /s/broken, expect: deny, reason: "line 3, from line 9, from line 22: TypeError"}
- {create: /s/eval, data: "throw true", expect: deny, reason: "the script threw: true"}
- {create: /s/eval, data: "throw Object.create(null)", expect: deny, reason: not printable}
- {create: /s/eval, data: "try { op.old } catch {} true", expect: deny, reason: --reads old}
- {create: /s/eval, data: "try { grove.getBefore('/s') } catch {} true", expect: deny, reason: --reads tree}
# Promises
- {create: /s/eval, data: "(async () => await true)()", expect: admit}
- {create: /s/eval, data: "(async () => await 'late')()", expect: deny, reason: late}
- {create: /s/eval, data: "(async () => broken(await op))()", expect: deny, reason: line 3}
- {create: /s/eval, data: "[op].forEach(async (op) => broken(await op)); true", expect: deny, reason: line 3}
- {create: /s/eval, data: "Promise.reject(1).catch(() => true)", expect: admit}
- {create: /s/eval, data: "new Promise(() => {})", expect: deny, reason: never settles}
# Data
- {create: /s/text, data: "é中😀", expect: deny, reason: <é中😀> has 4}
- {create: /s/text, expect: deny, reason: <> has 0}
- {create: /s/bytes, expect: deny, reason: <null>}
- {create: /s/bytes, data: "", expect: deny, reason: <>}
- {create: /s/bytes, data: !!binary AP+A, expect: deny, reason: "<0,255,128>"}
- {create: /s/text, data: !!binary AP+A, expect: deny, reason: not UTF-8}
- {name: overlong, create: /s/text, data: !!binary wK8=, expect: deny, reason: not UTF-8}
- {name: surrogate, create: /s/text, data: !!binary 7aCA, expect: deny, reason: not UTF-8}
- {name: truncated, create: /s/text, data: !!binary 5Lg=, expect: deny, reason: not UTF-8}
- {create: /s/json, data: "[]\0x", expect: deny, reason: SyntaxError}
# Limits
- {create: /s/eval, data: "recurse()", expect: deny, reason: "line 7: RangeError"}
- {create: /s/eval, data: "for (;;);", expect: fail, reason: fuel}
- {create: /s/eval, data: "(async () => { for (;;) await 1 })(); true", expect: fail, reason: fuel}
- {create: /s/eval, data: "/(a+)+b/.test('a'.repeat(99))", expect: fail, reason: fuel}
- {create: /s/eval, data: "try { new Uint8Array(1 << 29) } catch {} true", expect: fail}
- {create: /s/eval, data: "true", expect: admit}
