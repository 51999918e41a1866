tree:
  /databases/orders: ""
  /services/web: {database: orders, replicas: 2}
cases:
- {set: /services/web, data: {database: orders, replicas: 4}, expect: admit}
- {set: /services/web, data: {database: orders, replicas: 5}, expect: deny, reason: at most double}
- {set: /services/web, data: {database: orders, replicas: 1}, expect: warn, reason: no failover}
- {create: /services/api, data: {database: users, replicas: 2}, expect: deny, reason: users does not exist}
- {multi: [{create: /services/api, data: {database: users, replicas: 2}}, {create: /databases/users}], expect: admit}
- {multi: [{set: /services/web, data: {database: orders, replicas: 2}}, {delete: /databases/orders}], expect: deny, reason: not exist}
- {delete: /databases/orders, expect: deny, reason: web uses this database}
- {multi: [{delete: /databases/orders}, {delete: /services/web}], expect: admit}
- {create: /services/api, data: "404: Not Found", expect: deny, reason: "line 5: SyntaxError"}
