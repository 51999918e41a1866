tree: {/version: "1", /releases/a: ""}
cases:
- {multi: [{create: /releases/b}, {create: /notes}, {set: /version, data: "2"}], expect: admit}
- {multi: [{create: /releases/b}, {set: /version, data: "2"}], expect: deny, reason: its notes}
- {multi: [{create: /releases/b}, {create: /notes}], expect: deny, reason: raise the version}
- {multi: [{create: /releases/b}, {create: /releases/c}, {create: /notes}, {set: /version, data: "2"}], expect: deny, reason: at a time}
