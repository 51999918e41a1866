//go:build slow

package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// sendUntil does what a caller does, until done accepts the result: it deletes the stream and sends the archive. A new NATS
// cluster may lose or refuse a request.
func sendUntil(ctx context.Context, t *testing.T, conn *nats.Conn, replicas int, midway func() error, done func(error) bool) {
	t.Helper()
	js, err := jetstream.New(conn)
	check(t, err)
	await(t, "a restore", func() bool {
		if err = js.DeleteStream(ctx, "S"); err == nil || errors.Is(err, jetstream.ErrStreamNotFound) {
			err = Send(ctx, conn, streamConfig(replicas), archiveWith(t, midway))
		}
		t.Log("the restore has ended with", err)
		return done(err)
	})
}

func sendAgain(t *testing.T, conn *nats.Conn, replicas int) {
	t.Helper()
	sendUntil(t.Context(), t, conn, replicas, nothing, func(err error) bool { return err == nil })
}

// awaitCluster waits until a stream can have a replica at each server.
func awaitCluster(t *testing.T, conn *nats.Conn, replicas int) {
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Second))
	check(t, err)
	await(t, "JetStream is ready", func() bool {
		_, err := js.CreateOrUpdateStream(t.Context(), jetstream.StreamConfig{Name: "READY", Replicas: replicas})
		return err == nil
	})
}

func TestAnInterruptedRestoreIsNeverComplete(t *testing.T) {
	t.Parallel()
	for _, count := range []int{1, 3} {
		for _, victim := range []string{"archive", "sender", "receiver", "all servers"} {
			t.Run(fmt.Sprint(victim, " of ", count), func(t *testing.T) {
				t.Parallel()
				servers := startServers(t, count)
				conn, observer := servers[0].connect(), servers[0].connect()
				awaitCluster(t, conn, count)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var killed []*process
				var interrupting sync.Mutex // guards killed and interrupted
				interrupted := false
				sendUntil(ctx, t, conn, count, func() error {
					interrupting.Lock()
					defer interrupting.Unlock()
					interrupted = true
					running := infoOf(t, observer)
					if Complete(running) {
						t.Error("the stream is complete while its restore runs")
					}
					switch victim {
					case "archive":
						return iotest.ErrTimeout
					case "sender":
						conn.Close()
					case "receiver":
						killed = servers[leaderOf(running, servers):][:1]
					default:
						killed = servers
					}
					for _, p := range killed {
						p.kill()
					}
					cancel() // saves the wait for an answer
					return nil
				}, func(err error) bool {
					interrupting.Lock()
					defer interrupting.Unlock()
					if err == nil {
						t.Fatal("the restore has succeeded")
					}
					return interrupted
				})
				if len(killed) == count {
					for _, p := range killed {
						p.start()
					}
				}
				servers = slices.DeleteFunc(slices.Clone(servers), func(p *process) bool { return p.command == nil })
				conn = servers[0].connect()
				if info := infoOf(t, conn); info != nil && Complete(info) {
					t.Fatalf("a stream with %d messages is complete", info.State.Msgs)
				}
				sendAgain(t, conn, len(servers))
				wantAll(t, infoOf(t, conn))
			})
		}
	}
}

// leaderOf returns the index of the server that leads or restores the stream.
func leaderOf(info *jetstream.StreamInfo, servers []*process) int {
	return slices.IndexFunc(servers, func(p *process) bool { return info.Cluster == nil || p.name == info.Cluster.Leader })
}

func TestARestoreSucceedsAfterOneThatTookOnlyTheName(t *testing.T) {
	t.Parallel()
	conn := startServers(t, 3)[0].connect()
	awaitCluster(t, conn, 3)
	_, err := begin(t.Context(), conn, streamConfig(1), answerTimeout)
	check(t, err)
	await(t, "a restore succeeds", func() bool { return Send(t.Context(), conn, streamConfig(1), archiveWith(t, nothing)) == nil })
	wantAll(t, infoOf(t, conn))
}

func TestARestoredStreamSurvivesItsLeaderAndARestartOfAllServers(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	conn := servers[0].connect()
	awaitCluster(t, conn, 3)
	sendAgain(t, conn, 3)
	leader := leaderOf(infoOf(t, conn), servers)
	servers[leader].kill()
	wantAll(t, infoOf(t, servers[(leader+1)%3].connect()))
	for _, p := range servers {
		p.kill()
	}
	for _, p := range servers {
		p.start()
	}
	wantAll(t, infoOf(t, servers[0].connect()))
}
