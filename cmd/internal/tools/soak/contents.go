package soak

import (
	"context"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk/client"
)

// contents is what one server has below /soak, all of it, as text that can be compared.
func contents(ctx context.Context, k *client.Client) (string, error) {
	if err := k.Sync(ctx, "/soak"); err != nil {
		return "", err
	}
	names, _, err := k.Children(ctx, "/soak")
	if err != nil {
		return "", err
	}
	var out strings.Builder
	for _, name := range names {
		data, stat, err := k.Get(ctx, "/soak/"+name)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&out, "%s %x %+v\n", name, data, stat)
	}
	return out.String(), nil
}
