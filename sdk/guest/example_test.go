package guest_test

import (
	"fmt"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/guest"
)

// A validator is an ordinary function, which a test can call. The example of
// [github.com/grove-coordination/grove/cmd/embedded/grovetest.Cluster.InstallRule] tries a compiled one on a whole server.
func Example() {
	short := func(op *sdk.WriteOp) error { // the module calls guest.ValidateEach(short) in its init
		if len(op.Data) > 5 {
			return guest.Reject("more than 5 bytes")
		}
		return nil
	}
	fmt.Println(short(&sdk.WriteOp{Path: "/word", Data: []byte("hello")}))
	fmt.Println(short(&sdk.WriteOp{Path: "/word", Data: []byte("good morning")}))
	// Output:
	// <nil>
	// refused: more than 5 bytes
}
