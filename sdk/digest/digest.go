// Package digest computes the identities of ZooKeeper's "digest" scheme, in which a client logs in with a user and a
// password.
package digest

import "github.com/grove-coordination/grove/sdk"

// Identity is what a credential "user:password" proves where the hash function is SHA-1, as by default.
func Identity(credential []byte) sdk.Identity { return Algorithm{}.Identity(credential) }
