tree: {/routes/web: "", /routes/web/blue: "100", /routes/web/green: "0"}
cases:
  - {multi: [{set: /routes/web/blue, data: "90"}, {set: /routes/web/green, data: "10"}], expect: admit}
  - {set: /routes/web/green, data: "10", expect: deny, reason: add up to 100}
  - {delete: /routes/web/blue, expect: deny}
  - {set: /routes/web/blue, data: "100 # YAML", expect: deny}
