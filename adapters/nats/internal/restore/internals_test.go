package restore

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// If the server waited longer, freeName could delete a stream whose restore still runs.
func TestServerEndsARestoreAfterItsPatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := server.NewServer(&server.Options{DontListen: true, JetStream: true, StoreDir: t.TempDir(), NoSigs: true})
		check(t, err)
		s.Start()
		defer func() { s.Shutdown(); s.WaitForShutdown(); time.Sleep(time.Hour) }()
		conn, err := nats.Connect("", nats.InProcessServer(s))
		check(t, err)
		defer conn.Close()
		chunks, err := begin(t.Context(), conn, streamConfig(1), answerTimeout)
		check(t, err)
		if time.Sleep(serverPatience - time.Millisecond); !s.GlobalAccount().SubscriptionInterest(chunks) {
			t.Error("the server has given up early")
		}
		if time.Sleep(2 * time.Millisecond); s.GlobalAccount().SubscriptionInterest(chunks) {
			t.Error("the server still waits for chunks")
		}
	})
}
