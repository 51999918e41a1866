package accounts

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// All service accounts of a space count as the user SPACE.* in limits, so a team gains nothing by adding accounts.

// serviceSuffix ends the credentials of a service account. By that, access.UserOf finds the user without the table.
const serviceSuffix = ".service"

func suffixFor(service bool) string {
	if service {
		return serviceSuffix
	}
	return ""
}

func isServiceCredential(credential string) bool { return strings.HasSuffix(credential, serviceSuffix) }

func isOfService(id sdk.Identity) bool {
	return id.Scheme == sdk.SchemeCredential && isServiceCredential(id.ID)
}

// IsService reports whether a client has logged in to a service account.
func IsService(who []sdk.Identity) bool { return slices.ContainsFunc(who, isOfService) }

// ServiceOf returns the service account of a client's last login, or "".
func ServiceOf(who []sdk.Identity) string {
	if credential := CredentialOf(who); isServiceCredential(credential) {
		return AccountOf(credential)
	}
	return ""
}

// UserOfService returns the user against whose limits a service account counts.
func UserOfService(account string) string { return spaceOfRole(account) + ".*" }

// UserOfCredential returns the user against whose limits a credential counts, also after it has ended.
func UserOfCredential(credential string) string {
	if isServiceCredential(credential) {
		return UserOfService(AccountOf(credential))
	}
	return AccountOf(credential)
}

// UserOfAccount returns the user against whose limits an account or a provider's user counts.
func UserOfAccount(t *Table, name string) string {
	if t.spaceOfAccount(name) != nil {
		return UserOfService(name)
	}
	return name
}

// countedWith yields an account and all that share its limits, in any order.
func (t *Table) countedWith(name string) iter.Seq[string] {
	if space := t.spaceOfAccount(name); space != nil {
		return maps.Keys(t.services[space.Name])
	}
	return slices.Values([]string{name})
}

// countedTokens yields the ids of the tokens that count against the limit of an account, in any order.
func (t *Table) countedTokens(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for other := range t.countedWith(name) {
			for id := range t.tokensOf[other] {
				if !yield(id) {
					return
				}
			}
		}
	}
}

// tokenCount returns the number of countedTokens.
func (t *Table) tokenCount(name string) (count int) {
	for other := range t.countedWith(name) {
		count += len(t.tokensOf[other])
	}
	return count
}

// streamCount returns the number of streams that count against the limit of an account.
func (t *Table) streamCount(name string) (count int) {
	for other := range t.countedWith(name) {
		count += len(streamsOf(t, other))
	}
	return count
}
