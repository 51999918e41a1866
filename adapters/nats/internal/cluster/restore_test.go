package cluster

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// The server that restores a stream may stop after it has received a chunk. The move must then end, and begin again.
func TestUnansweredChunkEndsTheRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, NoLog: true, NoSystemAccount: true})
		if err != nil {
			t.Fatal(err)
		}
		s.Start()
		defer s.Shutdown()
		conn, err := nats.Connect("", nats.InProcessServer(s), nats.NoReconnect())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.SubscribeSync("chunks"); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), formTimeout)
		defer cancel()
		if err := sendChunk(ctx, conn, "chunks", []byte("data")); !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			t.Errorf("%v; the caller's context: %v", err, ctx.Err())
		}
	})
}
