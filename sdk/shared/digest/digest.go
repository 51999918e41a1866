// Package digest computes the identities of ZooKeeper's "digest" scheme, in which a client logs in with a user and a
// password.
package digest

import (
	"encoding/base64"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Identity is what a credential "user:password" proves where the hash function is SHA-1, as by default.
func Identity(credential []byte) sdk.Identity { return Algorithm{}.Identity(credential) }

// LacksColon reports whether an identity comes from a credential without a colon. Its name is then the whole secret.
func LacksColon(id sdk.Identity) bool {
	name, hash, _ := strings.Cut(id.ID, ":")
	for _, function := range algorithms {
		if base64.StdEncoding.EncodedLen(function.Size()) == len(hash) && (Algorithm{function}).Identity([]byte(name)) == id {
			return true
		}
	}
	return false
}
