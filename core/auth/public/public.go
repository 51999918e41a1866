// Package public decides what rules, histories and messages may learn of an identity. It has no state.
package public

import (
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// Identity returns an identity without a hash, and without a name that is itself a secret. A client of the scheme digest
// sends such a name if it omits the user, or if it puts a token in the user's place.
func Identity(id sdk.Identity) sdk.Identity {
	shown := id.Shown()
	if id.Scheme == sdk.SchemeDigest && (access.IsToken(shown.ID) || digest.LacksColon(id)) {
		shown.ID = ""
	}
	return shown
}

// Identities returns a new list with the result of Identity for each element.
func Identities(who []sdk.Identity) []sdk.Identity {
	list := make([]sdk.Identity, len(who))
	for i, id := range who {
		list[i] = Identity(id)
	}
	return list
}
