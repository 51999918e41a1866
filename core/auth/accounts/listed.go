package accounts

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// Listed returns the root of the keys for which a member lists the common name of a certificate, or "". It may be nil.
type Listed func(commonName string, loggedIn bool) (root string)

// Mark returns the identities of a client, from feature level 6 on with the tree.ListedMark of its certificate. It drops a
// mark that the client has brought. The list that it gets stays as it is.
func (listed Listed) Mark(t *Table, who []sdk.Identity) []sdk.Identity {
	who = tree.WithoutListedMarks(who)
	at := slices.IndexFunc(who, func(id sdk.Identity) bool { return id.Scheme == "x509" })
	if listed == nil || !t.keysByRoles || at < 0 || slices.Contains(who, tree.KeyClients) {
		return who
	}
	name := commonName(who[at].ID)
	root := listed(name, slices.ContainsFunc(who, isSecret))
	if name == "" || root == "" {
		return who
	}
	return append(slices.Clip(who), tree.ListedMark(root, name))
}

// IgnoresACLs reports whether roles alone decide which keys of a root a client reads. That holds for etcd's users, whom no
// ACL can name, and for a certificate that is listed by its name.
func (listed Listed) IgnoresACLs(t *Table, who []sdk.Identity, root sdk.KeyRoot) bool {
	isListed := func(id sdk.Identity) bool {
		return id.Scheme == "x509" && listed != nil && listed(commonName(id.ID), false) == string(root)
	}
	return !HasOwnAccount(who) && (t.Keys[root].Enabled || slices.ContainsFunc(who, isListed))
}

// commonName returns the common name in a subject of RFC 2253, or "" unless the subject has exactly one, as text.
func commonName(subject string) string {
	var names []string
	var attribute []byte
	escaped := false
	for _, c := range []byte(subject + ",") {
		switch {
		case escaped:
			attribute, escaped = append(attribute, c), false
		case c == '\\':
			escaped = true
		case c == ',', c == '+':
			kind, value, _ := strings.Cut(string(attribute), "=")
			if kind == "2.5.4.3" { // a common name in hexadecimal
				return ""
			}
			if kind == "CN" {
				names = append(names, value)
			}
			attribute = attribute[:0]
		default:
			attribute = append(attribute, c)
		}
	}
	if len(names) != 1 {
		return ""
	}
	return names[0]
}
