//go:build oracle

package migration

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/adapters/zookeeper/apache"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// classPath is what a server of a release of Apache ZooKeeper needs.
func classPath(t *testing.T, release string) string {
	t.Helper()
	if release == "3.8" {
		return "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar" // apt-get install zookeeper
	}
	return apache.ClassPath(t, release)
}

// startZooKeeper starts a server on a dataDir, which serves at addr until stop is called. It writes a new snapshot
// after about a hundred transactions, while it continues to write.
func startZooKeeper(t *testing.T, release, dir, addr string, options ...string) (stop func()) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(addr)
	return apache.Start(t, classPath(t, release), addr, "tickTime=500\nclientPortAddress=127.0.0.1\nclientPort="+port+"\ndataDir="+dir+
		"\nadmin.enableServer=false\nextendedTypesEnabled=true\nforceSync=no\nsnapCount=100\npreAllocSize=64\nmaxSessionTimeout=60000\n", options...)
}

// startGrove starts a node on a data folder, which serves at addr until stop is called. It can follow an ensemble, and ann is
// its superuser.
func startGrove(t *testing.T, dir, addr string) (stop func()) {
	t.Helper()
	clients := listen(t, addr)
	node, err := core.Open(core.Config{ID: "n1", Dir: dir, PeerListener: listen(t, "127.0.0.1:0"), Sweep: time.Hour, Super: []sdk.Identity{ann.Identity}, Ensemble: new(Ensemble)})
	if err != nil {
		t.Fatal(err)
	}
	frontend := zookeeper.New(zookeeper.Config{Listener: clients, Logger: slog.New(slog.DiscardHandler)})
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- frontend.Serve(ctx, node) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := errors.Join(<-served, node.Close()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	apache.AwaitService(t, addr)
	return stop
}

func listen(t *testing.T, addr string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	return l
}
