package cluster

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// A server founds a NATS cluster only if no absent member can have the data of another, and never waits in vain.
func TestServerDecidesWhenToTurnJetStreamOn(t *testing.T) {
	fresh, founded := &record{}, &record{founded: true, foundedAt: 7}
	for _, c := range []struct {
		name string
		is   outlook
		want verdict
	}{
		{"all are there", outlook{members: 3, connected: 3}, found},
		{"the third is a moment late", outlook{members: 3, connected: 2, tree: fresh, waited: absentTimeout - 1}, wait},
		{"the third is down", outlook{members: 3, connected: 2, tree: fresh, waited: absentTimeout}, found},
		{"the tree does not answer", outlook{members: 3, connected: 2, waited: time.Hour}, wait},
		{"two new members, and the third has the data", outlook{members: 3, connected: 2, tree: founded, waited: abandonTimeout - 1}, wait},
		{"the same, and the third stays away", outlook{members: 3, connected: 2, tree: founded, waited: abandonTimeout}, abandon},
		{"they have abandoned its data", outlook{members: 3, connected: 2, tree: founded, generation: 7, waited: absentTimeout}, found},
		{"the third has data of their generation", outlook{members: 3, connected: 2, tree: founded, generation: 6, waited: absentTimeout}, wait},
		{"three new members of five", outlook{members: 5, connected: 3, tree: founded, waited: abandonTimeout}, abandon},
		{"two new members of five", outlook{members: 5, connected: 2, tree: founded, waited: time.Hour}, wait},
		{"a server with data is there", outlook{members: 5, connected: 2, joined: true}, follow},
		{"a connected server does not answer", outlook{members: 5, connected: 2, silent: true, waited: absentTimeout}, follow},
		{"half of the members", outlook{members: 4, connected: 2, tree: fresh, waited: absentTimeout}, wait},
		{"no other has an embedded server", outlook{members: 3, connected: 1, tree: fresh, waited: aloneTimeout}, stayAlone},
		{"the same after a restore", outlook{members: 3, connected: 1, tree: founded, waited: formTimeout}, stayAlone},
		{"the first member has the stream", outlook{members: 2, connected: 1, tree: fresh, needsOthers: true, waited: time.Hour}, wait},
	} {
		if got := c.is.decide(); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// The member with the latest stream restores it. Without any, the one whose change log reaches furthest fills a new one.
func TestOneMemberIsChosen(t *testing.T) {
	all := attendance{{ID: "n3", Floor: 0}, {ID: "n1", Floor: 50}, {ID: "n2", Floor: 0}}
	for want, owners := range map[string]attendance{
		"n2": nil,
		"n3": {{ID: "n1", OwnEnd: new(int64(7))}, {ID: "n3", OwnEnd: new(int64(9))}},
		"":   {{ID: "n1", OwnEnd: new(int64(7))}, {ID: "n3"}},
	} {
		if got := choose(all, owners); got != want {
			t.Errorf("%q is chosen, want %q", got, want)
		}
	}
}

type emptyActivator struct{ Activator }

func (emptyActivator) FirstLogin() *Login        { return nil }
func (emptyActivator) ExpectSubscribers()        {}
func (emptyActivator) WakeStream()               {}
func (emptyActivator) Sent() message.Position    { return message.Position{} }
func (emptyActivator) NoteSent(message.Position) {}

// The fill ends at the first login, also if that client's member misses the roll call before it.
func TestRollRemembersTheFirstLogin(t *testing.T) {
	r := &roll{activator: emptyActivator{}, logins: map[string]*Login{}, wake: func() {}}
	for _, step := range []struct {
		heard string
		want  int64
	}{
		{`{"id":"n1","awake":true,"login":{"zxid":9}}`, 9},
		{`{"id":"n2","awake":true,"login":{"zxid":7}}`, 7},
		{`{"id":"n3","awake":true}`, 7},
		{`{"id":"n2","awake":true}`, 9},
	} {
		r.hear(&nats.Msg{Data: []byte(step.heard)})
		if got := r.firstLogin(); got == nil || got.Zxid != step.want {
			t.Errorf("after %s the first login is %+v, want zxid %d", step.heard, got, step.want)
		}
	}
}
