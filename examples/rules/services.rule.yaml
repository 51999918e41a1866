paths: [/services/*/*]
format: json
schema: services.schema.yaml
defaults: true
params: /limits/{2}
checks:
  - cel: new.replicas <= params.replicas
    message: the team may run {{ params.replicas }} replicas
  - cel: "!new.image.endsWith(':latest')"
    message: pin the version of {{ new.image }}
    warn: true
