paths: [/services/*]
kinds: [create, set]
reads: tree
module: javascript
settings: services.js
