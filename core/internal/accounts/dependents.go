package accounts

import (
	"maps"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Dependents holds the tokens and streams that a removal deletes.
type Dependents struct {
	Tokens  map[string]access.Token // by credential
	Streams []int64
}

// DependentsOf returns what a request will delete if it succeeds. The result is empty unless the request is a removal.
func DependentsOf(t *Table, who []sdk.Identity, r *access.Request) (d Dependents) {
	switch {
	case r.Keys != "": // etcd's replies have no place for a warning
	case r.Do == access.RemoveAccount:
		d.addAccount(t, r.Name)
	case r.Do == access.RemoveSpace:
		for name := range t.services[r.Name] {
			d.addAccount(t, name)
		}
	case r.Do == access.RemoveStream:
		if s := t.streams[r.Name]; s != nil && slices.Contains(StreamOf(t, who).Visible, s.ID) {
			d.Streams = []int64{s.ID}
		}
	}
	slices.Sort(d.Streams)
	return d
}

func (d *Dependents) addAccount(t *Table, name string) {
	if d.Tokens == nil {
		d.Tokens = map[string]access.Token{}
	}
	for id := range t.tokensOf[name] {
		if k := t.tokens[id]; k.Suspended == 0 {
			d.Tokens[k.credential()] = k.Token
		}
	}
	for _, s := range streamsOf(t, name) {
		d.Streams = append(d.Streams, s.ID)
	}
}

// Credentials returns the credentials of the tokens, sorted. Tokens from logins come last, because they matter least.
func (d *Dependents) Credentials() []string {
	var created, ofLogins []string
	for _, credential := range slices.Sorted(maps.Keys(d.Tokens)) {
		if k := (token{Token: d.Tokens[credential]}); k.isOfLogin() {
			ofLogins = append(ofLogins, credential)
		} else {
			created = append(created, credential)
		}
	}
	return append(created, ofLogins...)
}
