// Ban is a validator that refuses the writes of two digest logins, and ACLs that name them. One is in its code, and the
// other in its settings.
package main

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/guest"
)

const inCode = "ci:5jf4fFPWMzrPHEz+jAoyBQVl08g=" // of ci:ci-secret

var inSettings string

func init() {
	guest.Configure(func(settings []byte) error {
		inSettings = string(settings)
		return nil
	})
	guest.Validate(func(write *sdk.Write) error {
		all := slices.Clone(write.Identities)
		for _, entry := range write.Ops[0].ACL {
			all = append(all, entry.Identity)
		}
		for _, id := range all {
			if id.ID == inCode || id.Scheme+":"+id.ID == inSettings {
				return guest.Reject("banned")
			}
		}
		return nil
	})
}

func main() {}
