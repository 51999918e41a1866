package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// tidying is how long it may take to remove what a run has made.
const tidying = time.Minute

// clear deletes the root and everything below it. It has a separate time limit, because the time of the run may be over.
func (f *field) clear(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tidying)
	defer cancel()
	c, err := network.DialSession(ctx, client.Config{Servers: f.config.Servers, TLS: f.config.TLS, Auth: f.config.Logins})
	if err != nil {
		return f.remains(err)
	}
	defer func() { _ = c.Close() }()
	names, _, err := c.Children(ctx, f.root)
	for len(names) > 0 && err == nil {
		n := min(batch, len(names))
		err = f.remove(ctx, c, names[:n])
		names = names[n:]
	}
	if err = errors.Join(err, c.Delete(ctx, f.root, sdk.AnyVersion)); err != nil {
		return f.remains(err)
	}
	return nil
}

func (f *field) remains(err error) error {
	return fmt.Errorf("the nodes of this measurement were not deleted: %w; delete them with 'grove delete -r %s'", err, f.root)
}

// remove removes some children at once.
func (f *field) remove(ctx context.Context, c *client.Client, names []string) error {
	ops := make([]sdk.Op, len(names))
	for i, name := range names {
		ops[i] = sdk.Op{Kind: sdk.OpDelete, Path: sdk.JoinPath(f.root, name), Version: sdk.AnyVersion}
	}
	_, err := c.Multi(ctx, ops...)
	return err
}
