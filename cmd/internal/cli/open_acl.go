package cli

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/cmd/internal/own"
	"github.com/grove-coordination/grove/sdk/client"
)

// WarnIfOpen prints a warning if every client can change one of these nodes. Commands call it for nodes that configure the
// servers, such as validator rules and history policies.
func WarnIfOpen(ctx context.Context, out *Output, c *client.Client, paths ...string) error {
	open, err := own.Open(ctx, c, paths...)
	if open != "" {
		fmt.Fprintf(out.Stderr, "warning: every client can change %s; 'grove manual security' says how to protect it\n", open)
	}
	return err
}
