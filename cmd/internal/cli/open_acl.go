package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/access/own"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// WarnIfOpen prints a warning if every client can change one of these nodes. Commands call it for nodes that configure the
// servers, such as validator rules and history policies.
func WarnIfOpen(ctx context.Context, out *Output, c *client.Client, paths ...string) error {
	open, err := own.Open(ctx, c, paths...)
	if open != "" && !isInSpace(ctx, c, open) {
		fmt.Fprintf(out.Stderr, "warning: every client can change %s; 'grove manual access' says how to protect it\n", open)
	}
	return err
}

// isInSpace reports whether roles protect a node. Only a client with an account asks, because other servers know no spaces.
// After an error it reports false.
func isInSpace(ctx context.Context, c *client.Client, path string) bool {
	me, _ := c.Do(ctx, sdk.Op{Kind: sdk.OpWhoAmI})
	if !slices.ContainsFunc(me.Who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeCredential }) {
		return false
	}
	reply, _ := access.Do(ctx, c, access.Request{Do: access.ListSpaces})
	return slices.ContainsFunc(reply.Spaces, func(s access.Space) bool { return sdk.Below(path, s.Path) })
}
