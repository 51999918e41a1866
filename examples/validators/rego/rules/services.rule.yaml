paths: [/shop/services/*, /shop/pools/*]
module: rego.wasm
settings: services.rego
reads: tree
params: /shop/limits
