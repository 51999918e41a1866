rule:
  paths: ["/routes/*", "/services/*"]
tree:
  /services: ""
  /services/web: ""
  /services/mail: ""
  /routes: ""
  /routes/a: web
  /services/old: ""
  /routes/old: "old\n"
cases:
- {name: names a service, create: /routes/b, data: mail, expect: admit}
- {name: names nothing there, create: /routes/b, data: ftp, expect: deny, reason: '/routes/b: names "ftp", which is not below /services'}
- {name: names nothing, create: /routes/b, expect: deny}
- {name: a path is no name, create: /routes/b, data: web/x, expect: deny}
- {name: turned elsewhere, set: /routes/a, data: ftp, expect: deny}
- {name: with a number behind it, create: /routes/n, sequential: true, data: ftp, expect: deny}
- {name: a route goes, delete: /routes/a, expect: admit}
- {name: a service that is named, delete: /services/web, expect: deny, reason: "/services/web: is named by /routes/a"}
- {name: a service that is named with a newline, delete: /services/old, expect: deny, reason: "/services/old: is named by /routes/old"}
- {name: a service that is not, delete: /services/mail, expect: admit}
- {name: a new service, create: /services/ftp, expect: admit}
- {name: a service that may vanish, create: /services/ftp, ephemeral: true, expect: deny, reason: must not go by itself}
- {name: a service is told something, set: /services/web, data: x, expect: admit}
- {name: who may see it, acl: /services/web, expect: admit}
- name: both at once
  multi: [{create: /services/ftp}, {create: /routes/f, data: ftp}]
  expect: admit
- name: both at once, the other way round
  multi: [{create: /routes/f, data: ftp}, {create: /services/ftp}]
  expect: admit
- name: both go
  multi: [{delete: /routes/a}, {delete: /services/web}]
  expect: admit
- name: the route is turned and the service goes
  multi: [{set: /routes/a, data: mail}, {delete: /services/web}]
  expect: admit
- name: what it names goes with it
  multi: [{delete: /services/mail}, {create: /routes/b, data: mail}]
  expect: deny
- name: goes and comes back
  multi: [{delete: /services/web}, {create: /services/web}]
  expect: admit
