package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// A marker, which is a node with the name of the job, lets a multi succeed at most once. So a repeat is safe.
func ExampleClient_Multi() {
	ctx := context.Background()
	c, end := connect(ctx)
	defer end()

	bill := func(order string) (string, error) {
		for {
			results, err := c.Multi(ctx,
				sdk.Op{Kind: sdk.OpCreate, Path: "/billed-" + order, ACL: sdk.OpenACL()},
				sdk.Op{Kind: sdk.OpCreate, Path: "/invoice-", Mode: sdk.ModePersistentSequential, ACL: sdk.OpenACL()})
			switch {
			case errors.Is(err, client.ErrUnknownOutcome):
				continue
			case len(results) > 0 && results[0].Code == sdk.CodeNodeExists:
				return "an earlier attempt has billed it", nil
			}
			return "billed", err // after an error, another call of bill is safe too
		}
	}
	for range 2 {
		outcome, err := bill("17")
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(outcome)
	}
	// Output:
	// billed
	// an earlier attempt has billed it
}
