package cli

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// NodeReader reads nodes for a command that has paused its timeout. It limits the time of each read instead.
type NodeReader struct {
	*client.Client
	Timeout time.Duration
}

// Get returns the data of a node.
func (r NodeReader) Get(ctx context.Context, path string) ([]byte, sdk.Stat, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return r.Client.Get(ctx, path)
}

// Children returns the names of a node's children.
func (r NodeReader) Children(ctx context.Context, path string) ([]string, sdk.Stat, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return r.Client.Children(ctx, path)
}

// GetACL returns the ACL of a node.
func (r NodeReader) GetACL(ctx context.Context, path string) ([]sdk.ACL, sdk.Stat, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return r.Client.GetACL(ctx, path)
}

// Do sends any other request.
func (r NodeReader) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return r.Client.Do(ctx, op)
}
