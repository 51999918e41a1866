package core

import (
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/core/replica/simnet"
)

var (
	networks sync.Map     // maps each test that is inside of simulate to its *simnet.Network
	hosts    atomic.Int64 // counts the hosts of all networks
)

// simulate runs a test on virtual time, with a simulated network between its nodes.
func simulate(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		networks.Store(t, simnet.New(1))
		t.Cleanup(func() { networks.Delete(t) })
		test(t)
	})
}

// listen returns the peer port of a new host.
func listen(t *testing.T) net.Listener {
	t.Helper()
	return listenAt(t, simnet.Addr(fmt.Sprint("peer", hosts.Add(1))))
}

// listenAt returns the peer port of a host that starts again.
func listenAt(t *testing.T, address string) net.Listener {
	t.Helper()
	network, ok := networks.Load(t)
	if !ok {
		t.Fatal("the test does not run inside of simulate")
	}
	host, _, _ := net.SplitHostPort(address)
	return network.(*simnet.Network).Listen(host)
}
