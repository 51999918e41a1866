paths: [/words/*]
kinds: [create, set]
module: rego
settings: greet.rego
