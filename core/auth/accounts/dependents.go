package accounts

import (
	"fmt"
	"maps"
	"slices"
	"strings"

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

// WarningOfOwner returns what stays behind if a request removes an owner of spaces or an administrator, or revokes such a
// role. It returns "" for other requests. The table does not record who has created a token.
func WarningOfOwner(t *Table, r *access.Request) string {
	a := t.accounts[r.Name]
	if a == nil || r.Keys != "" || r.Do != access.RemoveAccount && len(r.RemoveRoles) == 0 {
		return ""
	}
	loses := func(role string) bool {
		return slices.Contains(a.Roles, role) && (r.Do == access.RemoveAccount || slices.Contains(r.RemoveRoles, role))
	}
	var services, warnings []string
	for _, space := range slices.Sorted(maps.Keys(t.spaces.byName)) {
		role := access.OwnerRole(space)
		owns := func(other *account) bool {
			return other != a && other.Space == "" && slices.Contains(other.Roles, role)
		}
		if loses(role) && a.Space == "" && !slices.ContainsFunc(slices.Collect(maps.Values(t.accounts)), owns) {
			warnings = append(warnings, fmt.Sprintf("no user account owns the space %s now: run 'grove user grant USER %s' as an administrator", space, role))
		}
		for _, name := range slices.Sorted(maps.Keys(t.services[space])) {
			if (loses(role) || loses(access.AdminRole)) && name != a.Name {
				services = append(services, fmt.Sprintf("%s (tokens: %d)", name, len(t.tokensOf[name])))
			}
		}
	}
	if len(services) > 0 {
		warnings = append(warnings, fmt.Sprintf("service accounts keep their tokens and passwords: if %s may know any, run 'grove token list NAME', "+
			"'grove token revoke ID' and 'grove user password NAME' for each service account (%d in all): %.600s", a.Name, len(services), strings.Join(services, ", ")))
	}
	return strings.Join(warnings, "; ")
}
