rule: {space: /s}
cases:
- {create: /s/web, data: {replicas: 50}, expect: admit}
- {create: /s/web, data: {replicas: 51}, expect: deny, reason: at replicas}
