cases:
- {create: /shop/legacy/a, data: {hosts: [localhost, db.shop.example], version: 2.1.0}, expect: admit}
- {create: /shop/legacy/a, data: {hosts: [localhost, db.example]}, expect: deny, reason: '"db.example" is not our host'}
- {create: /shop/legacy/a, data: {address: 192.0.2.1}, expect: deny, reason: the address is public}
- {create: /shop/legacy/a, data: {version: 1.9.0}, expect: warn, reason: 1.9.0 is old}
- {create: /shop/legacy/a, data: {role: "mail:reader"}, expect: admit}
- {create: /shop/legacy/a, data: {role: "mail:reader:admin"}, expect: deny, reason: unknown role}
- {create: /shop/legacy/a, data: {role: "mail:1"}, expect: deny, reason: unknown role}
