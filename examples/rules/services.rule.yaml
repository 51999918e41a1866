paths: [/services/*/*]
format: json
schema: services.schema.yaml
defaults: true
checks:
  - cel: new.replicas <= after.data('/limits/' + path.split('/')[2]).replicas
    message: the team may run {{ after.data('/limits/' + path.split('/')[2]).replicas }} replicas
  - cel: "!new.image.endsWith(':latest')"
    message: pin the version of {{ new.image }}
    warn: true
