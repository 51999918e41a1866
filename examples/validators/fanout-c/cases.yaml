rule:
  paths: ["/jobs/**"]
  settings: most 3
tree:
  /jobs: ""
  /jobs/full: ""
  /jobs/full/a: ""
  /jobs/full/b: ""
  /jobs/full/c: ""
  /jobs/some: ""
  /jobs/some/a: ""
cases:
- {name: there is room, create: /jobs/some/b, expect: admit}
- {name: there is none, create: /jobs/full/d, expect: deny, reason: "/jobs/full: would have 4 children, more than 3"}
- {name: with a number, create: /jobs/full/d-, sequential: true, expect: deny}
- {name: what is there changes, set: /jobs/full/a, data: x, expect: admit}
- {name: one goes, delete: /jobs/full/a, expect: admit}
- {name: a parent that is not there, create: /jobs/none/a, expect: admit}
- name: too many at once
  multi: [{create: /jobs/some/b}, {create: /jobs/some/c}, {create: /jobs/some/d}]
  expect: deny
  reason: "/jobs/some: would have 4 children"
- name: one goes and one comes
  multi: [{create: /jobs/full/d}, {delete: /jobs/full/a}]
  expect: admit
- name: in several places
  multi: [{create: /jobs/some/b}, {create: /jobs/full/d}]
  expect: deny
  reason: /jobs/full
