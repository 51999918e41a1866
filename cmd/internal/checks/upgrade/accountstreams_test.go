//go:build upgrade

package upgrade

import (
	"context"
	"errors"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// With the default settings, an account has a durable consumer on its own stream. It continues through each step of a
// rolling upgrade and after the confirmation, and no other account reaches it. A backup of the release restores it.
func TestLevel8AccountStreams(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	nodes := []*server{newServer(t, "n1"), newServer(t, "n2"), newServer(t, "n3")}
	startCluster(nodes, release)
	first := nodes[0]
	first.awaitReleaseLevel()
	admin := first.dial(super)
	addAccount(t, admin, "ann")
	addAccount(t, admin, "ben")
	ann, ben := nats.UserInfo("ann", passwordOf("ann")), nats.UserInfo("ben", passwordOf("ben"))
	worker := subscribe(first, len(nodes), ann)
	eventually(t, "the consumer is saved", func() bool { return hasSavedConsumers(t, admin) })
	backup := t.TempDir() + "/backup"
	first.command(release, "backup", "save", backup)

	for i, s := range nodes {
		worker.write(s)
		s.restart(today)
		worker.read(s)
		worker.write(s)
		worker.read(nodes[(i+1)%len(nodes)])
	}
	worker.write(first)
	first.command(today, "member", "upgrade")
	for _, s := range nodes {
		eventually(t, s.ID+" has the new level", func() bool { return s.level() == first.level() })
		cannotDelete(s, worker.config.Durable, ben)
		worker.read(s)
		worker.write(s)
	}

	restored := newServer(t, "n1")
	first.command(today, restoreCommand(backup, "--data", restored.Dir, "--members", "n1="+restored.Peer)...)
	restored.start(today)
	restored.command(today, "member", "upgrade")
	cannotDelete(restored, worker.config.Durable, ben)
	restored.askNATS("has restored the consumer", func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
		return errorOf(stream.Consumer(ctx, worker.config.Durable))
	}, ann)
}

func cannotDelete(s *server, consumer string, login nats.Option) {
	s.askNATS("hides the consumer from another account", func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
		err := stream.DeleteConsumer(ctx, consumer)
		if err == nil {
			s.t.Fatalf("%s lets another account delete the consumer", s.ID)
		} else if errors.Is(err, jetstream.ErrConsumerNotFound) {
			return nil
		}
		return err
	}, login)
}
