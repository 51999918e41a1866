rule:
  settings: |
    # flags are a word
    /config/flags/*  5
    /config/**       10
    /queue           -  3
    /small           2  1
    /small/**        5
    /etcd/teams      -  1
tree:
  /queue: ""
  /queue/a: ""
  /queue/b: ""
  /small: ""
  /small/a: ""
  /etcd/teams/a/key: x
cases:
- {name: as much as allowed, create: /config/a, data: "1234567890", expect: admit}
- {name: one more, set: /config/a, data: "12345678901", expect: deny, reason: "/config/a: 11 bytes, at most 10 are allowed"}
- {name: the first line counts, set: /config/flags/a, data: "123456", expect: deny, reason: at most 5}
- {name: with a number behind it, create: /config/flags/n, sequential: true, data: "123456", expect: deny}
- {name: no data, create: /config/a, expect: admit}
- {name: delete, delete: /config/a, expect: admit}
- {name: elsewhere, set: /other, data: "12345678901", expect: admit}
- {name: the last child, create: /queue/c, data: "123456789012", expect: admit}
- {name: with a number behind it, create: /queue/, sequential: true, expect: admit}
- {name: children of children, create: /queue/a/b, expect: admit}
- {name: one child too many, create: /small/b, expect: deny, reason: "/small: 2 children, at most 1 are allowed"}
- {name: or too large, create: /small/b, data: "123456", expect: deny, reason: 6 bytes}
- {name: it has that many already, set: /small/a, data: x, expect: admit}
- {name: an etcd key in the only child, create: /etcd/teams/a/other, data: x, expect: admit}
- {name: the parent of an etcd key, create: /etcd/teams/b, expect: deny, reason: "/etcd/teams: 2 children"}
- {name: a parent becomes a key and is no new child, set: /etcd/teams/a, data: x, expect: admit}
- name: two at once
  multi: [{create: /queue/c}, {create: /queue/d}]
  expect: deny
  reason: "/queue: 4 children, at most 3"
- name: one goes and one comes
  multi: [{delete: /small/a}, {create: /small/b}]
  expect: admit
