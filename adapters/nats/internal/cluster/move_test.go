package cluster

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// lossy is a NATS cluster that has a restored stream, and never answers every second request for it.
type lossy struct {
	jetstream.JetStream
	requests int
}

func (l *lossy) Stream(ctx context.Context, _ string) (jetstream.Stream, error) {
	if l.requests++; l.requests%2 == 1 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return restoredStream{}, nil
}

type restoredStream struct{ jetstream.Stream }

func (restoredStream) CachedInfo() *jetstream.StreamInfo {
	return &jetstream.StreamInfo{
		Config:  jetstream.StreamConfig{Replicas: 1, Metadata: map[string]string{metadataOrigin: "n1"}},
		Cluster: &jetstream.ClusterInfo{Leader: "n1"},
	}
}

// A server that has just restarted loses requests until its routes are open, and so does a stream that elects its leader.
func TestMoveRepeatsALostRequestSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		move := streamMove{to: new(lossy), name: "GROVE", cluster: &Cluster{self: "n1"}}
		if _, err := move.run(ctx); err != nil || time.Since(began) > 2*time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

// interrupted is a NATS cluster in which n1 has created the stream, and has not restored its messages.
type interrupted struct{ jetstream.JetStream }

func (interrupted) Stream(context.Context, string) (jetstream.Stream, error) {
	return restoredStream{}, nil
}

// storeOneMessage gives a standalone server a stream with a message.
func storeOneMessage(t *testing.T, config embedded.Config) {
	t.Helper()
	conn, stop, err := embedded.OpenStore(config)
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
	if err == nil {
		_, err = js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}})
	}
	if err == nil {
		_, err = js.Publish(t.Context(), "grove.created.a", nil)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// N1 stops while it restores the stream, and n2 gets the mover's lock. There is no stream until n1 has the lock again.
func TestMemberThatWaitsForARestoreReleasesTheLock(t *testing.T) {
	tree, ids := openTree(t), []string{"n1", "n2", "n3"}
	if err := (registry{host: asMember{tree, "n1", ids}, dir: testDir}).setClaim(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	session, err := treeclient.Open(t.Context(), tree)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close(t.Context())
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	n2 := NewMember(Config{
		Host: asMember{tree, "n2", ids}, TreeDir: testDir, Log: quiet,
		Server: embedded.Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir(), Subject: "grove"},
		Report: func(why error) {
			lock, err := session.Call(ctx, sdk.Op{Kind: sdk.OpGetData, Path: testDir + "/mover"})
			if !errors.Is(why, errNotRestored) || err != nil || lock.Code != sdk.CodeNoNode {
				t.Errorf("after %q the lock is %v, %v", why, lock.Code, err)
			}
			stop()
		},
	})
	storeOneMessage(t, n2.config.Server)
	if err := n2.MoveStreams(ctx, &Cluster{self: "n2"}, interrupted{}); !errors.Is(err, context.Canceled) {
		t.Errorf("the move has ended with %v", err)
	}
}
