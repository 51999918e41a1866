package subtree

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

type scene struct {
	*Cluster
	t      *testing.T
	server *clienttest.Server
	client *client.Client
}

func start(t *testing.T) scene {
	server := clienttest.Start(t)
	config := server.Config("a")
	config.RequestLimit = 2 * wire.DefaultFrameLimit
	c, err := client.Dial(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	cluster, err := Open(t.Context(), c, nil)
	if err != nil {
		t.Fatal(err)
	}
	return scene{cluster, t, server, c}
}

func (s scene) create(path string, mode sdk.CreateMode, acl []sdk.ACL) string {
	s.t.Helper()
	name, err := s.client.Create(s.t.Context(), path, nil, mode, acl)
	if err != nil {
		s.t.Fatal(err)
	}
	return name
}

func (s scene) node(path string) *Live {
	s.t.Helper()
	n, err := s.Get(s.t.Context(), path)
	if err != nil {
		s.t.Fatal(err)
	}
	return n
}
