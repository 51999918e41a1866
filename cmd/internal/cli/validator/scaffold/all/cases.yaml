# Test writes and the expected verdicts, for: grove validator test greet.wasm cases.yaml
rule:
  paths: ["/words/*"]
  settings: "word hello"
# tree:                        nodes that exist before each case, with their data
#   /words/a: hello
cases:
- {name: good data, create: /words/a, data: hello world, expect: admit}
- {name: bad data, set: /words/a, data: bye, expect: deny, reason: "/words/a: must begin with hello"}
- {name: no data, create: /words/a, expect: deny}
- {name: delete, delete: /words/a, expect: admit}
- {name: path without a rule, create: /other, data: bye, expect: admit}
- name: bad data in a multi
  multi: [{create: /words/b, data: hello}, {create: /words/c, data: bye}]
  expect: deny
  reason: /words/c
