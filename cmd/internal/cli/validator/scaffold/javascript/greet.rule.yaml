paths: [/words/*]
kinds: [create, set]
module: javascript
settings: greet.js
