package server

import (
	"crypto/subtle"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/digest"
)

// superDoor reports of a user and password whether they prove an identity that may do everything.
func superDoor(super []sdk.Identity, algorithm digest.Algorithm) func(user, password string) bool {
	return func(user, password string) bool {
		claimed := algorithm.Identity([]byte(user + ":" + password))
		allowed := 0
		for _, identity := range super {
			if identity.Scheme == claimed.Scheme {
				allowed |= subtle.ConstantTimeCompare([]byte(identity.ID), []byte(claimed.ID))
			}
		}
		return allowed == 1
	}
}
