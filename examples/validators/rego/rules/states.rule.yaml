paths: [/releases/*]
reads: tree
module: rego.wasm
settings: states.rego
