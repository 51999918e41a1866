//go:build slow

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

// These tests guard rows of adapters/nats/INTERNALS.md.

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// silentPort returns a port on which no server answers.
func silentPort(t *testing.T) *net.TCPListener {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	noError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

func routeTo(address net.Addr) *url.URL {
	return &url.URL{Scheme: "nats-route", Host: address.String()}
}

// startRouted starts a resting server with direct routes, and returns it with the port that it advertises.
func startRouted(t *testing.T, name string, routes ...net.Addr) (*Cluster, *net.TCPListener) {
	config := embedded.Config{Listen: "127.0.0.1:0", JetStream: true, Rest: true, StoreDir: t.TempDir(), Subject: "s"}
	advertised := silentPort(t)
	s, err := embedded.Start(config, slog.New(slog.DiscardHandler), func(o *server.Options) error {
		o.ServerName, o.StoreDir, o.Cluster = name, dirs(config.StoreDir).clustered(), clusterOptions()
		o.Cluster.Advertise = advertised.Addr().String()
		for _, address := range routes {
			o.Routes = append(o.Routes, routeTo(address))
		}
		return nil
	})
	noError(t, err)
	t.Cleanup(s.Stop)
	return &Cluster{self: name, server: s}, advertised
}

func TestServerHasItsPeerIDInAMetaGroupOfTheSizeOfItsRoutes(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]int{"n1": 2, "grove-2": 3, "Zürich": 5} {
		var routes []net.Addr
		for range size {
			routes = append(routes, silentPort(t).Addr())
		}
		c, _ := startRouted(t, name, routes...)
		noError(t, c.server.Wake())
		meta := c.server.RaftGroups(server.DEFAULT_SYSTEM_ACCOUNT)[embedded.MetaGroup]
		if counted := c.server.NATS.ActivePeers(); meta.ID != peerID(name) || meta.Size != size || !slices.Contains(counted, meta.ID) {
			t.Errorf("%s is %q in a group of %d, and counts %v; want %q and %d", name, meta.ID, meta.Size, counted, peerID(name), size)
		}
	}
}

func TestCompanionLetsRaftRunAndHasNoVote(t *testing.T) {
	t.Parallel()
	c, _ := startRouted(t, "last", silentPort(t).Addr())
	system, err := c.server.ConnectAsSystem()
	noError(t, err)
	defer system.Close()
	requestsForVotes, err := system.SubscribeSync("$NRG.V." + embedded.MetaGroup)
	noError(t, err)
	noError(t, system.FlushTimeout(time.Minute))
	noError(t, c.server.Wake())
	noError(t, c.companion.start(routeTo(c.server.NATS.ClusterAddr())))
	defer c.companion.stop()
	_, err = requestsForVotes.NextMsg(time.Minute)
	noError(t, err)
	if peers := c.server.RaftGroups(server.DEFAULT_SYSTEM_ACCOUNT)[embedded.MetaGroup].Peers; len(peers) > 0 {
		t.Errorf("the server has the peers %v", peers)
	}
}

func TestServerThatHearsOfAnotherDialsItsAdvertisedAddress(t *testing.T) {
	t.Parallel()
	hub, _ := startRouted(t, "hub", silentPort(t).Addr())
	first, _ := startRouted(t, "first", hub.server.NATS.ClusterAddr())
	until(t, "the first route", func() bool { return hub.server.NATS.NumRemotes() == 1 && first.server.NATS.NumRemotes() == 1 })
	_, advertised := startRouted(t, "second", hub.server.NATS.ClusterAddr())
	noError(t, advertised.SetDeadline(time.Now().Add(time.Minute)))
	conn, err := advertised.Accept()
	noError(t, err)
	defer conn.Close()
	if got := first.connected([]string{"hub", "second"}); !slices.Equal(got, []string{"hub"}) {
		t.Errorf("the first server has routes to %v", got)
	}
}

// A wrong name would go unnoticed, because the removal of a missing folder succeeds.
func TestRemoveCopyFindsTheFoldersOfTheServer(t *testing.T) {
	t.Parallel()
	c, _ := startRouted(t, "n1", silentPort(t).Addr())
	other, _ := startRouted(t, "n2", c.server.NATS.ClusterAddr())
	until(t, "a route", func() bool { return c.server.NATS.NumRemotes() == 1 && other.server.NATS.NumRemotes() == 1 })
	noError(t, c.server.Wake())
	noError(t, other.server.Wake())
	until(t, "a leader", c.hasLeader)
	conn, err := c.server.ConnectAsPublisher(nats.Timeout(time.Minute))
	noError(t, err)
	defer conn.Close()
	js, err := jetstream.New(conn)
	noError(t, err)
	until(t, "a stream with a consumer", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "S", Replicas: 2})
		if err == nil {
			_, err = js.CreateOrUpdateConsumer(ctx, "S", jetstream.ConsumerConfig{Durable: "worker"})
		}
		return err == nil
	})
	var copies []*brokenCopy
	until(t, "both copies", func() bool {
		copies = nil
		for group := range c.server.RaftGroups(server.DEFAULT_GLOBAL_ACCOUNT) {
			copies = append(copies, (&inspector{cluster: c, account: server.DEFAULT_GLOBAL_ACCOUNT}).describe(group)...)
		}
		return len(copies) == 2
	})
	c.server.Stop()

	d := dirs(c.server.Dir())
	for _, b := range copies {
		var group struct{ Metadata map[string]string }
		stored, err := os.ReadFile(filepath.Join(d.clustered(), "jetstream/$SYS/_js_", b.group, server.JetStreamMetaFile))
		noError(t, errors.Join(err, json.Unmarshal(stored, &group)))
		if m := group.Metadata; m["account"] != server.DEFAULT_GLOBAL_ACCOUNT || m["stream"] != b.stream || m["consumer"] != b.consumer {
			t.Errorf("the group of %q has the labels %v, but package store reads account, stream and consumer", b.consumer, m)
		}
		noError(t, d.removeCopy(b.group, server.DEFAULT_GLOBAL_ACCOUNT, b.stream, b.consumer))
	}
	var left []string
	noError(t, filepath.WalkDir(d.clustered(), func(path string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !strings.Contains(path, embedded.MetaGroup) {
			left = append(left, filepath.Base(filepath.Dir(path))+"/"+entry.Name())
		}
		return err
	}))
	if want := []string{"S/" + server.JetStreamMetaFile, "S/" + server.JetStreamMetaFileSum}; !slices.Equal(left, want) {
		t.Errorf("the files %v are left, want %v", left, want)
	}
}
