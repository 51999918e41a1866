rule:
  paths: ["/epochs/*"]
tree:
  /epochs/a: "41"
  /epochs/text: hello
  /epochs/line: "41\n"
cases:
- {name: grows, set: /epochs/a, data: "42", expect: admit}
- {name: stays, set: /epochs/a, data: "41", expect: admit}
- {name: shrinks, set: /epochs/a, data: "9", expect: deny, reason: "/epochs/a: must grow, and is 41"}
- {name: no number, set: /epochs/a, data: "42 ", expect: deny, reason: must be an integer}
- {name: a newline behind it, set: /epochs/a, data: "42\n", expect: deny, reason: must be an integer without a newline}
- {name: shrinks from one with a newline, set: /epochs/line, data: "9", expect: deny, reason: "/epochs/line: must grow, and is 41"}
- {name: grows from one with a newline, set: /epochs/line, data: "42", expect: admit}
- {name: a parent, create: /epochs/b, expect: admit}
- {name: no data, set: /epochs/a, expect: deny, reason: must be an integer}
- {name: a new one, create: /epochs/b, data: "-7", expect: admit}
- {name: was no number, set: /epochs/text, data: "1", expect: admit}
- {name: deleted, delete: /epochs/a, expect: deny}
- {name: elsewhere, set: /other, data: x, expect: admit}
- name: up and down at once
  multi: [{set: /epochs/a, data: "50"}, {set: /epochs/a, data: "49"}]
  expect: deny
  reason: must grow, and is 50
