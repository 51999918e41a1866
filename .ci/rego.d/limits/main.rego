package main

import data.teams.known

deny contains "replicas" if input.spec.replicas > data.environments[input.env].replicas

deny contains "team" if not input.metadata.labels.team in known

# The package lib has both rules and data.
deny contains "frozen" if data.lib[input.metadata.name].frozen

warn contains "country" if input.text in data.countries

warn contains "optional" if input.max > data.defaults.max

# texts: ["no", "de", false]
