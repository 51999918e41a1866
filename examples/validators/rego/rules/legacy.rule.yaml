paths: [/shop/legacy/*]
module: rego.wasm
settings: legacy.rego
