package core_test

import (
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// embedNode opens a node as a program does that embeds one. The test can close it early.
func embedNode(t *testing.T, cfg core.Config) (node *core.Node, closeNode func()) {
	t.Helper()
	cfg.SegmentSize, cfg.MinFree = 1<<20, 1
	node, err := core.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	closeNode = sync.OnceFunc(func() {
		if err := node.Close(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(closeNode)
	return node, closeNode
}

// awaitPeerAddress waits until a node serves and lists itself with an address that has the prefix. It returns the address.
func awaitPeerAddress(t *testing.T, node *core.Node, prefix string) string {
	t.Helper()
	for hang := time.After(2 * time.Minute); ; {
		status, err := node.Status(t.Context())
		for _, m := range status.Members {
			if status.Serving && m.ID == status.NodeID && strings.HasPrefix(m.Addr, prefix) {
				return m.Addr
			}
		}
		select {
		case <-hang:
			t.Fatalf("the node does not serve with an address that begins with %q: %+v, %v", prefix, status, err)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func TestNodesWithoutAddressFormAClusterOnLoopback(t *testing.T) {
	var join []string
	for _, id := range []string{"n1", "n2"} {
		node, _ := embedNode(t, core.Config{ID: id, Dir: t.TempDir(), Join: join})
		address := awaitPeerAddress(t, node, "")
		if !strings.HasPrefix(address, "127.0.0.1:") {
			t.Fatalf("%s listens for peers on %s", id, address)
		}
		join = append(join, address)
	}
}

// Members says where others reach a node, which need not be an address of this machine.
func TestNodeWithoutAddressKeepsThatOfMembers(t *testing.T) {
	const address = "n1.invalid:2888"
	node, _ := embedNode(t, core.Config{ID: "n1", Dir: t.TempDir(), Members: []cluster.Member{{ID: "n1", Addr: address}}})
	awaitPeerAddress(t, node, address)
}

// wildcardListener listens on loopback, and tells the address that a node of release 0.3.0 had without Config.Peer.
type wildcardListener struct{ net.Listener }

func (l wildcardListener) Addr() net.Addr {
	return &net.TCPAddr{IP: net.IPv6unspecified, Port: l.Listener.Addr().(*net.TCPAddr).Port}
}

func TestMemberWithWildcardInItsLogMovesToLoopback(t *testing.T) {
	wildcard := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		return wildcardListener{l}
	}
	first, _ := embedNode(t, core.Config{ID: "n1", Dir: t.TempDir(), PeerListener: wildcard()})
	cfg := core.Config{ID: "n2", Dir: t.TempDir(), Join: []string{awaitPeerAddress(t, first, "[::]:")}, Observer: true, PeerListener: wildcard()}
	second, closeSecond := embedNode(t, cfg)
	awaitPeerAddress(t, second, "[::]:")
	closeSecond()

	cfg.PeerListener = nil
	second, _ = embedNode(t, cfg)
	awaitPeerAddress(t, second, "127.0.0.1:")
}
