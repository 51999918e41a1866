package lib.test.limits

most := 2

default exceeds(_) := false

exceeds(n) if n > most
