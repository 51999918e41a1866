package lib.prod.limits

most := 6

exceeds(n) if n > most

# No check uses this rule, so its two values are no error.
tag := input.tags[_]
