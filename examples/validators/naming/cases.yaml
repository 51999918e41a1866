rule:
  paths: ["/services/**", "/etcd/services/**"]
cases:
- {name: a label, create: /services/web-1, expect: admit}
- {name: capitals, create: /services/Web, expect: deny, reason: "/services/Web: the name must match"}
- {name: a dash at the end, create: /services/web-, expect: deny}
- {name: a number will follow the dash, create: /services/web-, sequential: true, expect: admit}
- {name: what is there stays, set: /services/Web, data: x, expect: admit}
- {name: elsewhere, create: /Other, expect: admit}
- {name: the parent of an etcd key, multi: [{create: /etcd/services/Web}, {create: /etcd/services/Web/a, data: x}], expect: deny}
- name: one of several
  multi: [{create: /services/a}, {create: /services/B}]
  expect: deny
  reason: /services/B
