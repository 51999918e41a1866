package main

import (
	"strings"
	"testing"
)

// The leader's client reconnects in three attempts. One client of a survivor notices nothing, and the other has failed calls.
func TestDeathTable(t *testing.T) {
	o := newOutcome(leaderDeath())
	for _, failed := range []int64{2, 123, 1} {
		clients := []*deathClient{{first: 0}, {first: 1}, {first: 2}}
		clients[0].dials.Store(4)
		clients[0].failed.Store(1)
		clients[1].dials.Store(1)
		clients[2].dials.Store(1)
		clients[2].failed.Store(failed)
		o.add("etcd", countLosses(clients))
	}
	const want = `---|
| clients of the survivors: lost connections | – | – | – | 0 |
| clients of the survivors: failed calls | – | – | – | 2 (1–123) |
| clients of the leader: lost connections | – | – | – | 1 |
| clients of the leader: failed calls | – | – | – | 1 |
`
	got := deathTable([]*outcome{o})
	if !strings.HasSuffix(got, want) {
		t.Errorf("printed %s\nwant %s", got, want)
	}
}
