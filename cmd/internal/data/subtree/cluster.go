package subtree

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Session makes the requests of a Cluster, with the errors of [client.Client], which implements it.
type Session interface {
	ChildLister
	Do(ctx context.Context, op sdk.Op) (sdk.Result, error)
	Multi(ctx context.Context, ops ...sdk.Op) ([]sdk.OpResult, error)
	Exists(ctx context.Context, path string) (sdk.Stat, bool, error)
	Get(ctx context.Context, path string) ([]byte, sdk.Stat, error)
	GetACL(ctx context.Context, path string) ([]sdk.ACL, sdk.Stat, error)
}

// Cluster reads and writes the nodes of a running cluster, with the operations that its server has. Each request gets the
// full --timeout, so the caller pauses that of the command.
type Cluster struct {
	Progress Progress

	client Session
	logins []client.Credential
	kinds  bool // the server is Grove, which has sdk.OpGetNode and more operations
}

// Open finds out which operations the server has. The logins are those of the client.
func Open(ctx context.Context, c Session, logins []client.Credential) (*Cluster, error) {
	cluster := &Cluster{client: c, logins: logins}
	_, err := cluster.optional(ctx, sdk.Op{Kind: sdk.OpGetNode, Path: "/"})
	if cluster.kinds = err == nil || errors.Is(err, sdk.CodeNoAuth); cluster.kinds || errors.Is(err, sdk.CodeUnimplemented) {
		return cluster, nil
	}
	return nil, err
}

// TellsKinds reports whether the server tells containers and nodes with a time to live from ordinary nodes.
func (c *Cluster) TellsKinds() bool { return c.kinds }

// optional sends a read that the server may not know. Such a server closes the connection, so optional waits for the next
// one, lest a write is sent on the old one.
func (c *Cluster) optional(ctx context.Context, op sdk.Op) (result sdk.Result, err error) {
	err = timeout.Step(ctx, func(ctx context.Context) error {
		if result, err = c.client.Do(ctx, op); errors.Is(err, sdk.CodeUnimplemented) {
			if _, _, lost := c.client.Exists(ctx, "/"); lost != nil && !errors.Is(lost, sdk.CodeNoAuth) {
				return lost
			}
		}
		return err
	})
	return result, err
}

// Live holds a node of the running cluster.
type Live struct {
	Data []byte
	ACL  []sdk.ACL // without the hashes of passwords, unless the client may change it
	Stat sdk.Stat
	sdk.Attributes
}

// IsTransient reports whether the node is deleted with a session or a lease.
func (n *Live) IsTransient() bool {
	return n.Stat.EphemeralOwner != 0 || n.Lease != 0 && n.Stat.NumChildren == 0
}

// SameData reports whether two nodes have the same data. Null data differs from empty data.
func SameData(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

// ShareData makes the node refer to data if that equals its own, so that the memory holds the bytes once.
func (n *Live) ShareData(data []byte) {
	if SameData(n.Data, data) {
		n.Data = data
	}
}

// Get reads a node. It returns nil if there is none.
func (c *Cluster) Get(ctx context.Context, path string) (*Live, error) {
	defer c.Progress.Add("read", 1)
	n, err := c.get(ctx, path)
	if errors.Is(err, sdk.CodeNoNode) {
		return nil, nil
	}
	return n, err
}

func (c *Cluster) get(ctx context.Context, path string) (*Live, error) {
	if c.kinds {
		r, err := c.client.Do(ctx, sdk.Op{Kind: sdk.OpGetNode, Path: path})
		if err == nil {
			return &Live{Data: r.Data, ACL: cloneACL(r.ACL), Stat: r.Stat, Attributes: *r.Attributes}, nil
		}
		return nil, err
	}
	data, stat, err := c.client.Get(ctx, path)
	if err != nil {
		return nil, err
	}
	n := &Live{Data: data, Stat: stat}
	n.Sequence = int64(uint32(stat.Cversion+stat.NumChildren) / 2) // cversion counts creates and deletes
	n.ACL, _, err = c.client.GetACL(ctx, path)
	return n, err
}

// cloneACL copies the texts of an ACL. Those of a reply share its memory, and would keep the node's data from being freed.
func cloneACL(acl []sdk.ACL) []sdk.ACL {
	acl = slices.Clone(acl)
	for i := range acl {
		acl[i].Scheme, acl[i].ID = strings.Clone(acl[i].Scheme), strings.Clone(acl[i].ID)
	}
	return acl
}

// send makes one write.
func (c *Cluster) send(ctx context.Context, ops []sdk.Op) error {
	return timeout.Step(ctx, func(ctx context.Context) (err error) {
		if len(ops) == 1 {
			_, err = c.client.Do(ctx, ops[0])
		} else {
			_, err = c.client.Multi(ctx, ops...)
		}
		return err
	})
}
