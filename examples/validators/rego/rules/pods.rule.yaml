paths: [/shop/pods/*]
module: rego.wasm
settings: pods.rego
