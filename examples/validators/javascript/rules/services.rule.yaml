paths: [/services/*]
kinds: [create, set]
reads: tree
module: javascript.wasm
settings: services.js
