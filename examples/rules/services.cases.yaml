tree: {/limits/shop: '{"replicas": 4}'}
cases:
  - {create: /services/shop/web, data: '{"image": "web:1"}', expect: admit, stored: '{"image": "web:1", "replicas": 1}'}
  - {create: /services/shop/web, data: '{"image": "web:1", "replicas": 5}', expect: deny, reason: may run 4 replicas}
  - {create: /services/shop/web, data: '{"image": "web:latest"}', expect: warn, reason: pin the version}
  - {create: /services/shop/web, data: '{"image": 7}', expect: deny}
  - name: a new team with its limit
    multi: [{create: /limits/mail, data: {replicas: 2}}, {create: /services/mail/web, data: {image: "web:1"}}]
    expect: admit
  - name: the limit falls in the same transaction
    multi: [{set: /limits/shop, data: {replicas: 2}}, {create: /services/shop/web, data: {image: "web:1", replicas: 3}}]
    expect: deny
    reason: may run 2 replicas
