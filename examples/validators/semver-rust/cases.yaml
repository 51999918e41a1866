rule:
  paths: ["/releases/*"]
tree:
  /releases: ""
  /releases/web: 1.9.3
  /releases/old: not yet
  /releases/line: "1.9.3\n"
cases:
- {name: the first, create: /releases/mail, data: 0.1.0, expect: admit}
- {name: higher, set: /releases/web, data: 1.10.0, expect: admit}
- {name: the same again, set: /releases/web, data: 1.9.3, expect: admit}
- {name: lower, set: /releases/web, data: 1.9.2, expect: deny, reason: "/releases/web: 1.9.3 is there, and versions do not go back"}
- {name: lower than one with a newline, set: /releases/line, data: 1.9.2, expect: deny, reason: "/releases/line: 1.9.3 is there"}
- {name: a newline behind it, set: /releases/web, data: "2.0.0\n", expect: deny, reason: must be a version without a newline}
- {name: no version, set: /releases/web, data: latest, expect: deny, reason: "/releases/web: must be a version such as 1.2.3"}
- {name: nothing, create: /releases/mail, expect: deny}
- {name: what was there is no version, set: /releases/old, data: 0.0.1, expect: admit}
- {name: a delete, delete: /releases/web, expect: admit}
- name: higher and then lower
  multi: [{set: /releases/web, data: 3.0.0}, {set: /releases/web, data: 2.0.0}]
  expect: deny
  reason: 3.0.0 is there
