paths: [/services/*, /databases/*]
kinds: [create, set, delete]
reads: tree
module: javascript
settings: services.js
