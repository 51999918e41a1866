rule: {space: /s, reads: tree, params: /s/limit}
tree: {/s/eval: before, /s/limit: "5", /s/list/a: "", /s/list/b: ""}
cases:
- {set: /s/eval, data: "`${op.kind} ${op.version} ${op.old.data} ${op.old.owner}`", expect: deny, reason: set -1 before null}
- {create: /s/list/eval, ephemeral: true, data: "`${op.kind} ${op.old} ${op.ephemeral} ${op.sequential}`", expect: deny, reason: create null true false}
- {create: /s/list/eval, grant: ["rw ip:10.0.0.1"], data: "JSON.stringify(op.acl)", expect: deny, reason: '"id":"10.0.0.1","perms":3'}
- {set: /s/eval, as: ["ip:10.0.0.2"], data: "write.identities.some((who) => who.id === '10.0.0.2')", expect: admit}
- {set: /s/eval, data: "Date.now() === write.time", expect: admit}
- {set: /s/eval, data: "grove.params().data === '5'", expect: admit}
- {multi: [{set: /s/eval, data: "grove.params().data === 'true'"}, {set: /s/limit, data: "true"}], expect: admit}
- {set: /s/eval, data: "grove.getBefore(op.path).data === 'before' && grove.getAfter(op.path).data === op.data", expect: admit}
- {set: /s/eval, data: "grove.getBefore('/s/none') === null && grove.childrenBefore('/s/none') === null", expect: admit}
- {create: /s/list/eval, data: "`${grove.childrenBefore('/s/list')} ${grove.childrenAfter('/s/list')}`", expect: deny, reason: "a,b a,b,eval"}
- {set: /s/eval, data: "!grove.getBefore()", expect: deny, reason: takes a string}
