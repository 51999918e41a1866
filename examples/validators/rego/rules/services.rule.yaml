paths: [/shop/services/*]
module: rego.wasm
settings: services.rego
reads: tree
params: /shop/limits
