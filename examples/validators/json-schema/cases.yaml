rule:
  paths: ["/config/**"]
  settings:
  - path: /config/flags/*
    schema: {type: boolean}
  - path: /config/*
    schema:
      $schema: https://json-schema.org/draft/2020-12/schema
      $defs:
        port: {type: integer, minimum: 1, maximum: 65535}
      type: object
      required: [name, port]
      additionalProperties: false
      properties:
        name: {type: string, pattern: "^[a-z]+$"}
        port: {$ref: "#/$defs/port"}
        mode: {enum: [fast, safe]}
        hosts: {type: array, items: {type: string, format: ipv4}, maxItems: 2}
cases:
- {name: good, create: /config/a, data: '{"name": "web", "port": 80, "mode": "safe", "hosts": ["10.0.0.1"]}', expect: admit}
- {name: no JSON, set: /config/a, data: "{", expect: deny, reason: "/config/a: must be JSON: "}
- {name: a parent, create: /config/a, expect: admit}
- {name: no data, set: /config/a, expect: deny, reason: must be JSON}
- {name: of the wrong type, set: /config/a, data: "[]", expect: deny, reason: "/config/a: / got array, want object"}
- {name: too large, set: /config/a, data: '{"name": "web", "port": 65536}', expect: deny, reason: "/config/a: /port maximum"}
- {name: missing, set: /config/a, data: '{"name": "web"}', expect: deny, reason: port}
- {name: one too many, set: /config/a, data: '{"name": "web", "port": 1, "colour": "red"}', expect: deny, reason: colour}
- {name: no such word, set: /config/a, data: '{"name": "web", "port": 1, "mode": "slow"}', expect: deny, reason: "/mode"}
- {name: no such pattern, set: /config/a, data: '{"name": "Web", "port": 1}', expect: deny, reason: "/name"}
- {name: no address, set: /config/a, data: '{"name": "web", "port": 1, "hosts": ["10.0.0.1", "x"]}', expect: deny, reason: "/hosts/1"}
- {name: the first that matches, set: /config/flags/a, data: "true", expect: admit}
- {name: and no other, set: /config/flags/a, data: '{"name": "web", "port": 80}', expect: deny}
- {name: with a number behind it, create: /config/flags/n, sequential: true, data: "1", expect: deny}
- {name: no form, set: /config/x/y/z, data: "whatever", expect: admit}
- {name: gone, delete: /config/a, expect: admit}
