tree:
  /shop/limits: {step: 2}
  /shop/pools/small: "size: 3"
  /shop/services/web: {replicas: 2}
cases:
- {create: /shop/services/mail, data: {replicas: 9}, expect: admit}
- {create: /shop/services/mail, data: {}, ephemeral: true, expect: deny, reason: ephemeral}
- {set: /shop/services/web, data: {replicas: 3, pool: small}, expect: admit}
- {set: /shop/services/web, data: {replicas: 5}, expect: deny, reason: grows too fast}
- {set: /shop/services/web, data: {replicas: 4, pool: small}, expect: deny, reason: too small}
- {set: /shop/services/web, data: {pool: big}, expect: deny, reason: 'choose a pool from ["small"]'}
- {multi: [{create: /shop/pools/big}, {set: /shop/services/web, data: {pool: big}}], expect: admit}
- {multi: [{set: /shop/services/web, data: {pool: small}}, {delete: /shop/pools/small}], expect: deny, reason: choose a pool}
- {delete: /shop/services/web, expect: deny, reason: only the deployer may delete /shop/services/web}
- {delete: /shop/services/web, as: ["ip:10.0.0.1"], expect: admit}
- {name: a repair, tree: {/shop/services/bad: "{"}, set: /shop/services/bad, data: {replicas: 1}, expect: admit}
- {tree: {/shop/services/db: {pool: small}}, delete: /shop/pools/small, as: ["ip:10.0.0.1"], expect: deny, reason: db uses this pool}
- {tree: {/shop/services/db: {pool: small}}, multi: [{delete: /shop/pools/small}, {delete: /shop/services/db}], as: ["ip:10.0.0.1"], expect: admit}
