package accounts

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// A connection can prove several identities. This file says which of them a later or a more explicit login replaces.

// CredentialOf returns the credential of a client's last login to an account, or "".
func CredentialOf(who []sdk.Identity) string {
	for _, id := range slices.Backward(who) {
		if id.Scheme == sdk.SchemeCredential && AccountOf(id.ID) != "" {
			return id.ID
		}
	}
	return ""
}

// IsRemoved reports whether the user of a credential was an account that no longer exists. A provider's user has a colon.
func IsRemoved(t *Table, user string) bool {
	return t.accounts[user] == nil && !strings.Contains(user, ":")
}

// FirstWithRole returns the first account by name that has a role, or "".
func FirstWithRole(t *Table, role string) (first string) {
	for name, a := range t.accounts {
		if (first == "" || name < first) && slices.Contains(a.Roles, role) {
			first = name
		}
	}
	return first
}

// IsSecret reports whether a credential is a password or a token, also one that has ended.
func IsSecret(credential string) bool {
	kind := credential[len(AccountOf(credential)):]
	return strings.HasPrefix(kind, "/password-") || strings.HasPrefix(kind, "/token-")
}

func isSecret(id sdk.Identity) bool { return id.Scheme == sdk.SchemeCredential && IsSecret(id.ID) }

// BareName returns a placeholder for the credential in the session of a user without an account. It never ends.
func BareName(user string) string { return user + "/name" }

// IsBareName reports whether a credential is one of BareName.
func IsBareName(credential string) bool { return strings.HasSuffix(credential, "/name") }

// Surplus returns a placeholder for the credential in a session beyond its user's limit. It never holds.
func Surplus(credential string) string {
	return AccountOf(credential) + "/surplus" + suffixFor(isServiceCredential(credential))
}

// IsSurplus reports whether a credential is one of Surplus.
func IsSurplus(credential string) bool {
	return strings.HasSuffix(strings.TrimSuffix(credential, serviceSuffix), "/surplus")
}

// TakesOver reports whether a login with a credential gives a session to its user, after one with another. The link of a
// certificate or an address comes before a client has shown its secret, so it takes no session from another user's secret.
// A certificate without an account takes none from any login, whose end would otherwise no longer end the session.
func TakesOver(credential, last string) bool {
	switch {
	case IsSurplus(last):
		return credential == "" // an operator ends the session
	case IsBareName(credential):
		return last == "" || GroupOf(credential) == sdk.SchemeSASL+":" || IsBareName(last) && GroupOf(last) == GroupOf(credential)
	}
	return credential == "" || IsSecret(credential) || !IsSecret(last) || AccountOf(credential) == AccountOf(last)
}

// withoutOthersCertificates returns the identities of a client that has logged in with a secret, without a certificate
// that stands for another account or for a superuser, and without all that it has brought.
func withoutOthersCertificates(t *Table, who []sdk.Identity, isSuper func(sdk.Identity) bool) []sdk.Identity {
	if !slices.ContainsFunc(who, isSecret) {
		return who
	}
	var others []sdk.Identity
	for _, id := range who {
		if id.Scheme != "x509" {
			continue
		}
		l, linked := t.links[id]
		account := AccountOf(l.Credential)
		switch {
		case linked && slices.ContainsFunc(who, func(id sdk.Identity) bool { return isSecret(id) && AccountOf(id.ID) == account }):
		case linked:
			others = append(append(others, id, sdk.Super, superByRole), Proves(l.Credential)...)
		case isSuper(id):
			others = append(others, id, sdk.Super)
		}
	}
	if len(others) == 0 {
		return who
	}
	return without(who, others)
}

// withoutReplaced returns the identities of a client without the secrets for which it has also shown a successor. So the
// end of the earlier secret does not end the connection.
func withoutReplaced(t *Table, who []sdk.Identity) []sdk.Identity {
	var replaced []sdk.Identity
	for i, first := range who {
		a, holds := t.credentials[first.ID]
		if !holds || !isSecret(first) {
			continue
		}
		for _, second := range who[i+1:] {
			switch b, holds := t.credentials[second.ID]; {
			case !holds || !isSecret(second) || first == second:
			case b.replaces(a):
				replaced = append(replaced, first)
			case a.replaces(b):
				replaced = append(replaced, second)
			}
		}
	}
	if len(replaced) == 0 {
		return who
	}
	return without(who, replaced)
}

// replaces reports whether a secret is a successor of another: the new password of an account, or a token of the same user
// that is not older and has the same limit.
func (c credential) replaces(other credential) bool {
	switch {
	case c.account != other.account || (c.token == nil) != (other.token == nil):
		return false
	case c.token == nil:
		return other.old
	case c.token.Created < other.token.Created || (c.limit() == nil) != (other.limit() == nil):
		return false
	}
	return c.limit() == nil || slices.Equal(c.limit().Grants, other.limit().Grants) && slices.Equal(c.limit().Rights, other.limit().Rights)
}
