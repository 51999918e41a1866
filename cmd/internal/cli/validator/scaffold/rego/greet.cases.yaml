cases:
- {name: good data, create: /words/a, data: {text: hello world}, expect: admit}
- {name: bad data, set: /words/a, data: {text: bye}, expect: deny, reason: must begin with hello}
- {name: missing field, create: /words/a, data: {}, expect: deny, reason: text is required}
- {name: no data, create: /words/a, expect: deny}
- {name: delete, delete: /words/a, expect: admit}
- name: bad data in a transaction
  multi: [{create: /words/b, data: {text: hello}}, {create: /words/c, data: {text: bye}}]
  expect: deny
  reason: must begin with hello
